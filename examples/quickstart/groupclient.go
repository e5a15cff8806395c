package main

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// groupClient is a client that calls through Murmuration.
type groupClient struct{ *testbed.Client }

// newGroupClient returns a client with the default settings. Its hooks only collect statistics. The
// cluster may be nil.
func newGroupClient(s *service, cluster *gossip.Cluster) (client, error) {
	c, t := &groupClient{}, &s.tally
	telemetry, err := t.spans.Telemetry()
	if err != nil {
		return nil, err
	}
	hooks := telemetry.Retry()
	start := hooks.AttemptStart
	hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
		if a.Number > 1 && c.state().Phi < 1 {
			t.throttledRetries.Add(1)
		}
		return start(ctx, a)
	}
	c.Client, err = testbed.NewClient(testbed.ClientConfig{Service: s.service, Transport: s.network.transport(), Group: &failover.Config{
		Endpoints: s.endpoints,
		Cluster:   cluster,
		Retry:     retry.Policy{AttemptTimeout: attemptTimeout, Hooks: hooks},
		Breaker:   breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:     telemetry.Failover(),
	}})
	return c, err
}

// state returns the status of the primary.
func (c *groupClient) state() breaker.Status { return c.Group.Explain().Endpoints[0].Status }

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
