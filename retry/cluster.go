package retry

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file holds the parts of a call that apply only in a cluster.

// Decision describes how the cluster or an operator has affected a call, in ways that its error
// does not show.
type Decision = inspect.Decision

// recordAttempt records an attempt of Do or Value that has ended with r. ctx is the caller's context.
func (b *Budget) recordAttempt(ctx context.Context, c *call.Count, r *attempts.Result, took, timeout time.Duration) {
	if c.Sent == 0 && r.Ran() {
		b.budget.Earn(c, b.budget.Shared.Mode(), attempts.Of(ctx).InRetry())
	}
	if r.Err == nil {
		b.latency.Add(took)
	}
	b.report(ctx, r, coord.Attempt{Number: c.Try(), Took: took, Timeout: attempts.EffectiveTimeout(timeout)})
}

// report sends the result of an attempt of Do or Value to the cluster. ctx is the caller's context.
func (b *Budget) report(ctx context.Context, r *attempts.Result, at coord.Attempt) {
	if !b.reports {
		return
	}
	if r.Err != nil {
		if r.Rejected {
			return // A rejection is not a response from the server.
		}
		if ctx.Err() != nil || errors.Is(r.Err, context.Canceled) {
			return // The caller has given up, which says nothing about the server.
		}
	}
	at.Pushback = r.Pause
	at.Failed = r.Err != nil && !r.Permanent // A permanent error shows a working server.
	at.TimedOut = r.TimedOut && !r.AtProxy
	if at.Failed {
		b.budget.LastFailure.Store(int64(clock.Now()))
	}
	b.budget.Coordinator.Attempted(at)
}

// reportFailure counts a call of Do or Value that has ended with r as failed, unless the error is a
// valid response or the caller has cancelled the call. b may be nil.
func (b *Budget) reportFailure(ctx context.Context, r *attempts.Result, sent bool) {
	if b == nil || !b.reports {
		return
	}
	if !r.Permanent && !errors.Is(ctx.Err(), context.Canceled) {
		b.budget.Coordinator.GaveUp(sent)
	}
}
