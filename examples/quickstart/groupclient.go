package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// groupClient is a client that calls through Murmuration.
type groupClient struct{ *testbed.Client }

// groupClients returns a constructor of clients with the given attempt timeout, or none if it is 0.
func groupClients(timeout time.Duration) func(*service, *gossip.Cluster) (client, error) {
	return func(s *service, cluster *gossip.Cluster) (client, error) {
		return newGroupClient(s, cluster, timeout)
	}
}

// newGroupClient returns a client with the default settings, apart from the attempt timeout. Its
// hooks only collect statistics. The cluster may be nil.
func newGroupClient(s *service, cluster *gossip.Cluster, timeout time.Duration) (client, error) {
	c, t := &groupClient{}, &s.tally
	telemetry, err := t.spans.Telemetry()
	if err != nil {
		return nil, err
	}
	hooks := telemetry.Retry()
	start := hooks.AttemptStart
	hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
		if a.Number > 1 && c.state().AdmitRatio < 1 {
			t.throttledRetries.Add(1)
		}
		return start(ctx, a)
	}
	c.Client, err = testbed.NewClient(testbed.ClientConfig{Service: s.service, Transport: s.network.transport(), Group: &failover.Config{
		Endpoints: s.endpoints,
		Cluster:   cluster,
		Retry:     retry.Policy{AttemptTimeout: timeout, Hooks: hooks},
		Breaker:   breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:     telemetry.Failover(),
	}})
	return c, err
}

// state returns the status of the primary.
func (c *groupClient) state() breaker.Status { return c.Group.Explain().Endpoints[0] }

// tally counts what all clients of one service do.
type tally struct {
	throttledRetries atomic.Int64
	refused          atomic.Int64 // calls that failed because a breaker or the cluster refused an attempt
	unexplained      atomic.Int64 // of these, calls whose error lacks the source, the evidence or its age
	spans            reasons.Spans
}

// record counts the outcome of a call.
func (t *tally) record(err error) {
	var open *breaker.OpenError
	switch {
	case errors.As(err, &open):
		t.refused.Add(1)
		if !reasons.Refusal(open) {
			t.unexplained.Add(1)
		}
	case errors.Is(err, retry.ErrRetriesOff):
		t.refused.Add(1)
		t.unexplained.Add(1)
	}
}
