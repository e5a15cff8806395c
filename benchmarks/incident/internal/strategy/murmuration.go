package strategy

import (
	"context"
	"errors"
	"net/http"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// groupClient uses Murmuration, with or without a cluster.
type groupClient struct {
	client    *testbed.Client
	cluster   *gossip.Cluster // nil without a cluster
	preferred string          // the preferred endpoint
}

// policy returns the retry policy of Murmuration's configuration.
func (e *Env) policy() retry.Policy {
	switch e.configuration {
	case WithTimeout:
		return retry.Policy{AttemptTimeout: AttemptTimeout}
	case SharedSchedule:
		return retry.Policy{MaxAttempts: e.attempts(), BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: AttemptTimeout}
	default:
		return retry.Policy{}
	}
}

func newOurs(ctx context.Context, e Env) (Client, error) {
	c := &groupClient{preferred: e.Endpoints[e.Preferred].Name}
	zone := ""
	if e.Zoned {
		zone = c.preferred
	}
	var err error
	if !e.alone {
		if c.cluster, err = e.Fleet.Join(ctx, gossip.Config{Cluster: "incident", Zone: zone}); err != nil {
			return nil, err
		}
	}
	f := failover.Config{Cluster: c.cluster, Zone: zone, Retry: e.policy()}
	for _, at := range e.Endpoints {
		x := failover.Endpoint{Name: at.Name, URL: at.URL}
		if e.GRPC {
			x.URL = at.Addr
		}
		if e.Zoned {
			x.Zone, x.Capacity = at.Name, at.Capacity
		}
		f.Endpoints = append(f.Endpoints, x)
	}
	config := testbed.ClientConfig{
		Service: "backend", Group: &f, GRPC: e.GRPC,
		Transport:   testbed.NewTransport(maxIdleConns),
		Middleware:  func(base http.RoundTripper) http.RoundTripper { return recordingTransport{base} },
		GRPCOptions: []grpc.DialOption{grpc.WithStatsHandler(recordingHandler{})},
		RetryStatus: func(code int) bool { return code >= 500 }, // like the other strategies
	}
	if c.client, err = testbed.NewClient(config); err != nil {
		return nil, errors.Join(err, c.cluster.Close())
	}
	return c, nil
}

// newOursAlone is like newOurs, without a cluster.
func newOursAlone(ctx context.Context, e Env) (Client, error) {
	e.alone = true
	return newOurs(ctx, e)
}

func (c *groupClient) Call(ctx context.Context) error { return c.client.Call(ctx, "") }

func (c *groupClient) AdmitRatio() float64 {
	for _, e := range c.client.Group.Explain().Endpoints {
		if e.Name == c.preferred && !e.Ejected {
			return e.AdmitRatio
		}
	}
	return 0
}

func (c *groupClient) Close() {
	c.client.Close()
	_ = c.cluster.Close()
}
