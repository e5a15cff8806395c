package health

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// Attempt is one attempt at an endpoint, with the permits and counters that receive its outcome.
// Breakers and groups use it in the same way:
//
//	Begin ──> Context ──> the attempt is sent ──> End, or Abandon after a panic
//
// Every healthy call runs this code, and a function call costs about 5% of a clock reading. So work
// that only some attempts need is in separate functions, behind inline conditions.
type Attempt struct {
	// A group sets these, and the attempt releases them when it ends. Each may be nil.
	Calls  *upstream.Calls
	Own    *attempts.Context
	Report *attempts.WaitReport // at an internal endpoint, if the attempt has no timeout

	Start time.Duration // by clock.Now

	// End sets these.
	Took  time.Duration // excludes time that the endpoint spent on downstream calls
	Ended time.Duration
	Verdict

	// A group sets these before Begin.
	InGroup bool // a group makes it
	Patient bool // the group's settings do not limit the wait for a slot
	Recurs  bool // its call has already failed with Mark.MayRecur, at any endpoint

	// A wait queue sets these before Begin.
	Ahead  int32 // waiting calls that have precedence at the concurrency limit
	Queued bool  // the queue has released its call, which has been counted as demand before
	Resent bool  // it counts as a retry, although it is admitted like a first attempt
	Urgent bool  // its wait is about to end
	Probe  bool  // it tests whether the endpoint has recovered; Begin also sets it for the breaker's probe

	n           uint8            // Diverted, First or retried
	restricted  bool             // it is a probe, or the limiter or the cluster may be refusing others
	counted     bool             // its outcome has been counted
	borrows     bool             // it has one of the slots for inner calls; see nesting
	wouldReject bool             // a watch-only concurrency limit would have rejected it
	shared      bool             // it is one of the probes of the shared circuit breaker
	permit      *attempts.Permit // nil unless it shares its admission; see nesting
	record      *Record
	terms       *attempts.Terms
	advice      *model.Advice // under which it was sent
	pass        Pass          // nil if the state machine is bypassed
	counts      upstream.Attempt
	limit       evidence.TimeLimit
	slot        limiter.Permit
}

// Attempt numbers.
const (
	Diverted = 0 // the attempt spills over from another endpoint
	First    = 1 // only first attempts count as demand and can be throttled
	retried  = 2 // stands for every higher number too
)

// RetryMode returns the retry mode of the advice under which the attempt was sent.
func (at *Attempt) RetryMode() inspect.RetryMode { return at.advice.RetryMode() }

// Context derives the attempt's context from that of its caller. The result may mark the attempt as
// a probe, ask for a new connection, or carry a permit for nested calls.
func (at *Attempt) Context(ctx context.Context) context.Context {
	if at.restricted {
		return at.marked(ctx)
	}
	return ctx
}

// renewInterval is the minimum time between two attempts that are asked to use a new connection.
const renewInterval = time.Second

func (at *Attempt) marked(ctx context.Context) context.Context {
	if r := at.record; at.Probe || r.Shared.LimiterState(at.Start).MissingResponses {
		last := r.renewedAt.Load()
		if last == 0 || at.Start-time.Duration(last) >= renewInterval {
			if r.renewedAt.CompareAndSwap(last, int64(at.Start)) { // only one of several concurrent attempts renews
				ctx = attempts.WithRenew(ctx)
			}
		}
	}
	if at.Probe {
		ctx = attempts.WithProbe(ctx)
	}
	if at.permit != nil {
		ctx = attempts.WithPermit(ctx, at.permit)
	}
	return ctx
}

// Spread derives a number that varies between calls from a clock reading. This is cheaper than
// drawing a random number.
func Spread(now time.Duration) uint32 { return uint32(now>>3) ^ uint32(now>>9) }
