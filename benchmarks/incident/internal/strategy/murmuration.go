package strategy

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// groupClient uses Murmuration, with or without a cluster.
type groupClient struct {
	cluster   *gossip.Cluster
	group     *failover.Group
	preferred string // the preferred endpoint; empty if AdmitRatio averages over all
	call      func(context.Context) error
	closers   []func()
}

func newGroupClient(ctx context.Context, e *Env) (*groupClient, error) {
	c := &groupClient{}
	if e.Tier == "" {
		c.preferred = e.Endpoints[e.Preferred].Name
	}
	zone := ""
	if e.Zoned {
		zone = c.preferred
	}
	var err error
	if !e.alone {
		c.cluster, err = gossip.Join(ctx, gossip.Config{
			Cluster: "incident", Bind: "127.0.0.1:0", Seeds: e.Seeds, Zone: zone,
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, err
		}
		c.closers = append(c.closers, func() { _ = c.cluster.Close() })
	}
	f := failover.Config{
		Cluster: c.cluster, Zone: zone,
		Retry: retry.Policy{MaxAttempts: e.attempts(), BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: AttemptTimeout},
	}
	if e.Tier != "" { // as the documentation recommends
		f.Retry = retry.Policy{AttemptTimeout: e.timeout()}
	}
	for _, at := range e.Endpoints {
		x := failover.Endpoint{Name: at.Name, URL: at.URL, Internal: e.Tier != ""}
		if e.GRPC {
			x.URL = at.Addr
		}
		if e.Zoned {
			x.Zone, x.Capacity = at.Name, at.Capacity
		}
		f.Endpoints = append(f.Endpoints, x)
	}
	if c.group, err = failover.New(cmp.Or(e.Tier, "backend"), f); err != nil {
		c.Close()
		return nil, err
	}
	c.closers = append(c.closers, func() { _ = c.group.Close() })
	return c, nil
}

func newOurs(ctx context.Context, e Env) (Client, error) {
	c, err := newGroupClient(ctx, &e)
	if err != nil {
		return nil, err
	}
	tr := testbed.NewTransport(maxIdleConns)
	c.closers = append(c.closers, tr.CloseIdleConnections)
	transport := failoverhttp.NewTransport(c.group, recordingTransport{tr})
	if e.Tier == "" {
		transport.RetryStatus = func(code int) bool { return code >= 500 } // like the other strategies
	}
	client := &http.Client{Transport: transport}
	c.call = func(ctx context.Context) error { return get(ctx, client, "http://backend") }
	return c, nil
}

func newOursRPC(ctx context.Context, e Env) (Client, error) {
	c, err := newGroupClient(ctx, &e)
	if err != nil {
		return nil, err
	}
	conn, err := testbed.Dial(c.group, grpc.WithStatsHandler(recordingHandler{}))
	if err != nil {
		c.Close()
		return nil, err
	}
	c.closers = append(c.closers, func() { _ = conn.Close() })
	c.call = func(ctx context.Context) error { return check(ctx, conn) }
	return c, nil
}

// standalone returns a constructor of Murmuration clients without a cluster. They do not implement
// Gossiper.
func standalone(newClient func(context.Context, Env) (Client, error)) func(context.Context, Env) (Client, error) {
	return func(ctx context.Context, e Env) (Client, error) {
		e.alone = true
		c, err := newClient(ctx, e)
		return struct{ Client }{c}, err
	}
}

func (c *groupClient) Call(ctx context.Context) error { return c.call(ctx) }

func (c *groupClient) AdmitRatio() float64 {
	endpoints := c.group.Explain().Endpoints
	sum := 0.
	for _, e := range endpoints {
		if e.Name == c.preferred {
			return min(e.Phi, 1-e.Avoided.Share)
		}
		sum += e.Phi // Ejection is ignored, because those calls go to other replicas.
	}
	return sum / float64(len(endpoints))
}

func (c *groupClient) Close() {
	for i := len(c.closers) - 1; i >= 0; i-- {
		c.closers[i]()
	}
}

// Addr and Members implement Gossiper.
func (c *groupClient) Addr() string { return c.cluster.Addr() }
func (c *groupClient) Members() int { return c.cluster.Health().Members }
