package breaker

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file keeps the local breaker closed on failures that overload or stale connections explain.

// delegatesOverload is model.BreakerRules.DelegatesOverload, provided that a concurrency limit is enforced.
func (b *Breaker) delegatesOverload() bool {
	return b.config.Load().DelegatesOverload(b.shared.Advice()) && !b.shared.WatchOnly()
}

// staleConnectionPeriod is how long after a success broken connections may all be stale ones to a
// server that has gone. Each call uses one up, after which new ones are dialled. If there are other
// endpoints, calls should go there instead.
const staleConnectionPeriod = 5 * time.Second

// localOutcome returns the outcome that the local state machine counts for an attempt. It is
// neutral for failures that stale connections or overload explain, unless calls can go elsewhere.
// The limiter has already recorded the attempt.
func (b *Breaker) localOutcome(o model.Outcome, result *attempts.Result, now time.Duration) model.Outcome {
	if !o.Counts() {
		return model.Neutral
	}
	c, only, excused := b.config.Load(), b.record.Indispensable(), false
	if o == model.Slow {
		excused = !c.CountsTimeout(b.delegatesOverload(), only, b.limitHelps(now))
	} else if !c.OwnThresholds && o == model.Failure {
		stale := (only || !c.InGroup) && result.Broke && b.record.Evidence.SucceededWithin(staleConnectionPeriod, now)
		excused = stale || b.fullButWorking(result, now) && !b.hasAlternative()
	}
	if excused {
		return model.Neutral
	}
	return o
}

// responseGaps is how long after its last success a server still counts as working, in multiples of
// the usual time between two successes.
const responseGaps = 4

// fullButWorking reports whether an attempt was rejected by a server that goes on serving others: one
// is in flight, or one has succeeded since the rejections began. Such a server may reject dozens of
// requests in a row while all its slots are taken, and opening the breaker would leave them idle.
func (b *Breaker) fullButWorking(result *attempts.Result, now time.Duration) bool {
	if !result.Mark.Unavailable || result.Unreached || State(b.current.Load().state.Load()) != Closed {
		return false
	}
	r := b.record
	rejectingFor := syncutil.LoadOrInit(&b.rejections).add(now)
	return r.Evidence.SucceededWithin(min(responseGaps*(r.Evidence.Latency()+r.Evidence.Gap()), staleConnectionPeriod), now) &&
		(r.Evidence.SucceededWithin(rejectingFor, now) || b.shared.LimiterState(now).InFlight > 0)
}

// rejections has the times of the first and the last rejection by a server, in a run without long gaps.
type rejections struct{ first, last atomic.Int64 }

// add records a rejection, and returns how long the run has lasted.
func (r *rejections) add(now time.Duration) time.Duration {
	if now-time.Duration(r.last.Swap(int64(now))) > staleConnectionPeriod {
		r.first.Store(int64(now))
	}
	return now - time.Duration(r.first.Load())
}

// hasAlternative reports whether another endpoint of the breaker's group can take its calls.
func (b *Breaker) hasAlternative() bool {
	return b.record.Group != nil && b.record.Group.HasAlternative()
}

// bypassedForTimeouts reports whether the endpoint is unresponsive, and its group has recently sent
// calls to a healthier one instead.
func (b *Breaker) bypassedForTimeouts(now time.Duration) bool {
	return now-b.record.Evidence.BypassedAt() < model.IdleExpiryInGroup && b.shared.LimiterState(now).NoRetry
}

// limitHelps reports whether timeouts can be left to the concurrency limit. They cannot if this
// process makes one call at a time, which the limit always admits. An unresponsive endpoint should
// also open the breaker if calls go elsewhere, or if only the breaker's state and hooks can report it.
func (b *Breaker) limitHelps(now time.Duration) bool {
	w := b.shared.LimiterState(now)
	sequential := w.InFlight == 0 && w.AdmitRatio == 1
	return !sequential && !(w.NoRetry && b.record.Standalone && w.Limit > 0) && !b.bypassedForTimeouts(now)
}
