package main

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const attemptTimeout = time.Second

// member is a replica of the calling service. In production, it would be a separate process.
type member struct {
	zone    int             // the zone that it runs in
	cluster *gossip.Cluster // nil with -alone
	group   *failover.Group
	call    func(context.Context) error
	closers []func()
}

// newMember shows all that a program has to do to use Murmuration: join the cluster, name
// the endpoints and wrap the transport. Its spans are counted and then discarded.
func newMember(ctx context.Context, s settings, zones []*zone, at int, seeds []string, spans *reasons.Spans) (_ *member, err error) {
	m := &member{zone: at}
	defer func() {
		if err != nil {
			m.close()
		}
	}()
	if !s.alone {
		m.cluster, err = gossip.Join(ctx, gossip.Config{
			Cluster: "zones", Bind: "127.0.0.1:0", Seeds: seeds, Zone: zones[at].name,
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return nil, err
		}
		m.closers = append(m.closers, m.leave)
	}
	telemetry, err := spans.Telemetry()
	if err != nil {
		return nil, err
	}
	c := failover.Config{
		Cluster: m.cluster,
		Zone:    zones[at].name,
		Retry:   retry.Policy{AttemptTimeout: attemptTimeout, Hooks: telemetry.Retry()},
		Breaker: breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:   recordRouting(zones, telemetry.Failover()),
	}
	for _, z := range zones {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{
			Name: z.name, URL: z.server.URL(), Zone: z.name, Capacity: z.Capacity, Internal: true,
		})
	}
	if m.group, err = failover.New("backend", c); err != nil {
		return nil, err
	}
	m.closers = append(m.closers, func() { _ = m.group.Close() })
	if s.grpc {
		return m, m.overGRPC()
	}
	m.overHTTP()
	return m, nil
}

// leave ends the membership. It calls Leave before Close, since a member that only closes
// looks crashed to the others.
func (m *member) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = m.cluster.Leave(ctx)
	_ = m.cluster.Close()
}

func (m *member) overHTTP() {
	base := testbed.NewTransport(16)
	m.closers = append(m.closers, base.CloseIdleConnections)
	client := &http.Client{Transport: failoverhttp.NewTransport(m.group, base)}
	m.call = func(ctx context.Context) error { return testbed.Get(ctx, client, "http://backend/") }
}

func (m *member) overGRPC() error {
	conn, err := testbed.Dial(m.group)
	if err != nil {
		return err
	}
	m.closers = append(m.closers, func() { _ = conn.Close() })
	m.call = func(ctx context.Context) error { return testbed.Check(ctx, conn, "") }
	return nil
}

// close calls the closers in reverse order.
func (m *member) close() {
	for i := len(m.closers) - 1; i >= 0; i-- {
		m.closers[i]()
	}
}
