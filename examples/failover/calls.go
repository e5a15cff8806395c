package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/retry"
)

// call is one call of a user and its result.
type call struct {
	zone        int           // the user's zone
	due         time.Duration // when the user made the call
	began       time.Duration
	ended       time.Duration // 0 until the call has ended
	ok          bool
	at          int   // the zone of the last attempt, or nowhere if no attempt was sent
	err         error // the refusal, if no attempt was sent
	diverted    bool  // the call was diverted
	unexplained bool  // the call was diverted, and failed with an error that does not explain the diversion
}

const nowhere = -1

// callLog records the calls of all users.
type callLog struct {
	start time.Time
	mu    sync.Mutex
	calls []call
}

type routingKey struct{}

// routing records where the attempts of a call are sent. The hooks of recordRouting fill it in.
type routing struct {
	at       int
	diverted bool
}

// recordRouting returns hooks that record where the attempts of a call go, and then call others.
func recordRouting(zones []*zone, others failover.Hooks) failover.Hooks {
	h := others
	h.Routed = func(ctx context.Context, service, endpoint string, attempt int) {
		if t, ok := ctx.Value(routingKey{}).(*routing); ok {
			t.at = slices.IndexFunc(zones, func(z *zone) bool { return z.name == endpoint })
		}
		others.Routed(ctx, service, endpoint, attempt)
	}
	h.Diverted = func(ctx context.Context, _, _, _ string) {
		if t, ok := ctx.Value(routingKey{}).(*routing); ok {
			t.diverted = true
		}
	}
	return h
}

// run makes one call.
func (b *callLog) run(ctx context.Context, m *member, due time.Duration) {
	t := &routing{at: nowhere}
	began := time.Since(b.start)
	b.mu.Lock()
	i := len(b.calls)
	b.calls = append(b.calls, call{zone: m.zone, due: due, began: began, at: nowhere})
	b.mu.Unlock()
	from := time.Now()            // after b.mu is released, so that only the call is measured
	ctx = retry.WithFailFast(ctx) // The report measures refusals, so calls must not wait in the queue.
	err := m.Call(context.WithValue(ctx, routingKey{}, t), "")
	took := time.Since(from)

	b.mu.Lock()
	defer b.mu.Unlock()
	c := &b.calls[i]
	c.ended, c.ok, c.at = c.began+took, err == nil, t.at
	if t.at == nowhere {
		c.err = err
	}
	c.diverted, c.unexplained = t.diverted, t.diverted && unexplainedDiversion(err)
}

// unexplainedDiversion reports whether a diverted call ended with an error of the library that does
// not explain the diversion. An error response from the server does not count.
func unexplainedDiversion(err error) bool {
	var e *retry.Error
	var diverted *failover.DivertedError
	return errors.As(err, &e) && !(errors.As(err, &diverted) && reasons.Diversion(diverted))
}

// refusal returns the breaker's error for a call that was refused before any attempt. It returns
// false for any other call.
func (c *call) refusal() (*breaker.OpenError, bool) {
	var open *breaker.OpenError
	return open, c.err != nil && errors.As(c.err, &open)
}

// all returns the calls so far.
func (b *callLog) all() []call {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.calls)
}

// state is the member's view of the endpoint in its own zone, which Explain returns first.
func (m *member) state() inspect.Endpoint { return m.Group.Explain().Endpoints[0] }
