// Package trial makes calls on a schedule to a server that has one fault, and records the calls and
// the requests. The commands outage and fleet share it.
package trial

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Deadline is the time limit of each call, from its arrival.
const Deadline = 10 * time.Second

// A CallID identifies a call: it is the index of its arrival, plus one. All its requests carry it.
type CallID int

// NoCall is the ID of a request that belongs to no call, such as a gRPC connection's refused dial.
const NoCall CallID = 0

type callIDKey struct{}

// WithCallID returns the context for a Caller.
func WithCallID(ctx context.Context, id CallID) context.Context {
	return context.WithValue(ctx, callIDKey{}, id)
}

func callIDFrom(ctx context.Context) CallID {
	id, _ := ctx.Value(callIDKey{}).(CallID)
	return id
}

// A Caller makes the call whose ID is in the context. It is safe for concurrent use.
type Caller func(context.Context) error

// An Outcome records one call. Its lag and latency both count from the scheduled arrival.
type Outcome struct {
	At           time.Duration // scheduled arrival
	Lag, Latency time.Duration
	Failed       bool
}

// A Schedule is the course of a trial. All times count from its start.
type Schedule struct {
	Arrivals []time.Duration
	Fault    Fault
	From, To time.Duration // of the fault
}

// Run starts each call at its arrival, whether or not earlier calls have returned. callerOf selects
// the client by the index of the arrival. Both results are in order of time.
func (p Schedule) Run(ctx context.Context, s *Server, callerOf func(i int) Caller) (_ []Outcome, _ []Request, err error) {
	outcomes := make([]Outcome, len(p.Arrivals))
	start := time.Now()
	call := func(i int) {
		due, o := start.Add(p.Arrivals[i]), &outcomes[i]
		ctx, cancel := context.WithDeadline(WithCallID(ctx, CallID(i+1)), due.Add(Deadline))
		defer cancel()
		o.At, o.Lag = p.Arrivals[i], time.Since(due)
		o.Failed = callerOf(i)(ctx) != nil
		o.Latency = time.Since(due)
	}
	testbed.Drive(ctx, start, p.Arrivals, call,
		testbed.Event{At: p.From, Do: func() { s.Inject(p.Fault) }},
		testbed.Event{At: p.To, Do: func() { err = s.Restore(ctx) }})
	return outcomes, s.Requests(start), err
}
