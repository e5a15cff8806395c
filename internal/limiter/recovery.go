package limiter

import (
	"math"
	"time"
)

// This file restores the limit of an endpoint that responds again after it was unresponsive.
//
// The halved limit says nothing about the endpoint's capacity, and steps of limitStep would take dozens
// of round trips to undo it. They may even stall, because a low limit makes calls wait, and a call that
// has waited has a lower target. Restoring the old limit at once was rejected, because the endpoint may
// have come back weaker.

const (
	// recoveryLatencyShare is the share of the caller timeout that the latency reaches if the endpoint
	// was already full when the limit was raised. At the target's share, the limit of an endpoint
	// that needs half of the timeout would not grow.
	recoveryLatencyShare = 0.75

	// recoveryHeadroom is the multiple of the usual request rate that a recovery makes room for. The
	// excess absorbs bursts, and drains the calls that wait.
	recoveryHeadroom = 1.5

	// recoveryGrowth bounds the growth in one round trip. Other processes raise their limits at the same
	// time, and the latency shows that only a round trip later.
	recoveryGrowth = 2

	// recoveryTimeouts is how many caller timeouts a recovery lasts without raising the limit. It must end,
	// because it follows the fastest responses, and would keep the limit too high in a later overload.
	recoveryTimeouts = 4
)

// expectRecovery makes the next success begin a recovery.
func (l *Limiter) expectRecovery() { l.recoveryEnd = math.MaxInt64 }

// followRecovery applies a success, whose request was sent with n in flight, to a recovery. It raises the
// limit, or lowers it and ends the recovery if the request has met a queue. The caller must hold l.mu.
func (l *Limiter) followRecovery(now time.Duration, n int, latency time.Duration, overtaken bool) {
	if now > l.recoveryEnd {
		return
	}
	// By Little's law, the endpoint serves at least this many requests a second.
	throughput := float64(n) / max(latency, 1).Seconds()

	mayHaveQueued := n > minInformativeInFlight && !overtaken
	if mayHaveQueued && latency > l.target() {
		l.recoveryEnd = never
		l.setLimit(min(l.limit, max(throughput*l.target().Seconds(), 1)), Latency)
		return
	}
	safe := throughput * recoveryLatencyShare * l.timeout.Seconds()
	needed := recoveryHeadroom * l.rate.usual * latency.Seconds()
	end := now + recoveryTimeouts*l.timeout
	l.recoveryEnd = min(l.recoveryEnd, end)
	if limit := min(safe, needed, recoveryGrowth*float64(n)); limit > l.limit {
		l.setLimit(limit, Recovery)
		l.recoveryEnd = end
	}
}
