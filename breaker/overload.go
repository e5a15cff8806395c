package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// This file keeps the local breaker closed on failures that do not condemn the whole endpoint.

// delegatesOverload reports whether the breaker leaves overload to the concurrency limit. That
// requires a limit that is enforced, and not only watched as in shadow mode.
func (b *Breaker) delegatesOverload() bool {
	return b.config.Load().DelegatesOverload(b.shared.Advice()) && !b.shared.WatchOnly()
}

// localOutcome returns the outcome that the local state machine counts for an attempt. Errors do not
// count while the endpoint serves other calls, unless another endpoint does better. The limiter has
// already recorded the attempt.
func (b *Breaker) localOutcome(o model.Outcome, result *attempts.Result, now time.Duration) model.Outcome {
	c := b.config.Load()
	switch {
	case !o.Counts():
		return model.Neutral
	case o == model.Slow:
		if !c.CountsTimeout(b.delegatesOverload(), b.record.OnlyEndpoint.Load(), b.limitHelps(now)) {
			return model.Neutral
		}
	case o == model.Failure && !c.Strict:
		if b.servesOthers(result, now) && !b.record.HasAlternative() {
			return model.Neutral
		}
	}
	return o
}

// servesOthers reports whether the endpoint probably works for other requests than the failed one.
func (b *Breaker) servesOthers(result *attempts.Result, now time.Duration) bool {
	c, record := b.config.Load(), &b.record.Evidence
	if result.Broke && (b.record.OnlyEndpoint.Load() || !c.InGroup) {
		return record.SucceededLately(now) // Each call uses up one stale connection of a pool.
	}
	if result.Unreached {
		return false
	}
	if c.InGroup && record.ServesOthers(now) {
		return true
	}
	closed := State(b.current.Load().state.Load()) == Closed
	return closed && result.Mark.Unavailable && record.MayBeFull(now, b.shared.LimiterState(now).InFlight)
}

func (b *Breaker) bypassedForTimeouts(now time.Duration) bool {
	return health.BypassedForTimeouts(now, &b.record.Evidence, b.shared)
}

// limitHelps reports whether timeouts can be left to the concurrency limit. They cannot if this
// process makes one call at a time, which the limit always admits. An unresponsive endpoint should
// also open the breaker if calls go elsewhere, or if only the breaker's state and hooks can report it.
func (b *Breaker) limitHelps(now time.Duration) bool {
	w := b.shared.LimiterState(now)
	sequential := w.InFlight == 0 && w.AdmitRatio == 1 // The attempt that timed out is no longer in flight.
	return !sequential && !(w.Unresponsive && b.record.Standalone && w.Limit > 0) && !b.bypassedForTimeouts(now)
}
