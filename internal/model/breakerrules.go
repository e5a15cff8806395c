package model

import (
	"cmp"
	"time"
)

// This file has the rules of the local circuit breaker, which package breaker and the simulator share.

// The defaults of breaker.Config.
const (
	DefaultBreakerWindow       = 10 * time.Second
	DefaultOpenTimeout         = 10 * time.Second
	DefaultMinRequests         = 20
	DefaultFailureRatio        = 0.9
	DefaultConsecutiveFailures = 10
)

const (
	// StuckProbeTimeout is when a probe that has not returned is abandoned, unless the open time is
	// longer.
	StuckProbeTimeout = 10 * time.Second

	// IdleExpiry is how long after its open time an open breaker that gets no calls is reset.
	// Failures of an hour ago must not delay new calls.
	IdleExpiry = time.Minute
	// IdleExpiryInGroup matches the limiter's memory. Otherwise only the probe of a batch that runs
	// every minute would be sent.
	IdleExpiryInGroup = 20 * time.Second

	// ShortestOpenTime is the initial open time if the only endpoint refuses connections.
	ShortestOpenTime = 10 * time.Millisecond

	// SecondProbeInterval is the minimum time between two retries that follow a failed probe through
	// the open breaker, and before the first.
	SecondProbeInterval = 20 * time.Second

	// harmlessProbeDelay is the open time if a probe cannot add to an overload.
	harmlessProbeDelay = time.Second
	// earlyProbeDelay is the usual open time if no other endpoint takes the calls.
	earlyProbeDelay = 500 * time.Millisecond
	// maxEarlyProbeDelay caps that open time. It matches the limiter's longest probe interval.
	maxEarlyProbeDelay = 2 * time.Second
)

// BreakerRules decides when a local circuit breaker opens, and for how long. Its methods are pure.
type BreakerRules struct {
	// These are the fields of breaker.Config.
	Window, OpenTimeout              time.Duration
	MinRequests, ConsecutiveFailures int
	FailureRatio                     float64

	InGroup bool // the breaker belongs to a failover.Group

	// Resolve sets the remaining fields.

	// MinOpen is how long the breaker stays open although calls need the endpoint: the program's
	// OpenTimeout, or else 0.
	MinOpen time.Duration

	// Strict says that FailureRatio or ConsecutiveFailures is below its default. Every failure then
	// counts, because the default leaves out those of an endpoint that still serves other calls.
	Strict bool
}

// Resolve returns the rules for a program's settings, in which zero means the default.
func (r BreakerRules) Resolve() BreakerRules {
	r.MinOpen = r.OpenTimeout
	r.Window = cmp.Or(r.Window, DefaultBreakerWindow)
	r.OpenTimeout = cmp.Or(r.OpenTimeout, DefaultOpenTimeout)
	r.MinRequests = cmp.Or(r.MinRequests, DefaultMinRequests)
	r.FailureRatio = cmp.Or(r.FailureRatio, DefaultFailureRatio)
	r.ConsecutiveFailures = cmp.Or(r.ConsecutiveFailures, DefaultConsecutiveFailures)
	r.Strict = r.shortStreak() || r.MinRequests > 0 && r.FailureRatio < DefaultFailureRatio
	return r
}

// shortStreak reports whether fewer failures in a row open the breaker than by default.
func (r *BreakerRules) shortStreak() bool {
	return r.ConsecutiveFailures > 0 && r.ConsecutiveFailures < DefaultConsecutiveFailures
}

// DelegatesOverload reports whether the breaker leaves possible overload to the concurrency limit and
// the cluster. Strict thresholds take precedence over the limit, but not over the cluster.
func (r *BreakerRules) DelegatesOverload(a *Advice) bool {
	return a.RecentlyCoordinated && !(r.Strict && a.Standalone())
}

// CountsTimeout reports whether a timeout counts as a failure. While overload is delegated, it does
// only if the concurrency limit cannot help, and the endpoint is not the only one of its group.
func (r *BreakerRules) CountsTimeout(delegated, onlyEndpoint, limitHelps bool) bool {
	return !delegated || !onlyEndpoint && !limitHelps
}

// Trips reports whether a failure opens the breaker. ok and failed are the counts of the rolling
// window. While overload is delegated the failure ratio is at least the default, because rejecting every call
// would lose those that still succeed.
func (r *BreakerRules) Trips(ok, failed uint32, runs *FailureRuns, delegated bool) bool {
	if r.TripsOnStreak(failed, runs) {
		return true
	}
	ratio, done := r.FailureRatio, int64(ok)+int64(failed)
	if delegated {
		ratio = max(ratio, DefaultFailureRatio)
	}
	return r.MinRequests > 0 && done >= int64(r.MinRequests) && float64(failed) >= ratio*float64(done)
}

// TripsOnStreak is the part of Trips that counts consecutive failures.
func (r *BreakerRules) TripsOnStreak(failed uint32, runs *FailureRuns) bool {
	if r.ConsecutiveFailures <= 0 || int64(runs.Last) < int64(r.ConsecutiveFailures) {
		return false
	}
	return r.shortStreak() || !runs.ByChance(failed)
}

// OpenBreaker is what the time of an open breaker's next probe depends on.
type OpenBreaker struct {
	Timeout     time.Duration // OpenTimeout with the breaker's jitter
	EarlyProbes int32         // early probes since it last closed, or since a probe failed fast
	Reopened    int32         // failed probes since it last closed

	Hastened    bool // an early probe has been granted
	OwnPath     bool // other members reach the endpoint
	Paced       bool // its group has no other endpoint, or chooses the calls that may probe this one
	Unreachable bool // the last attempt made no connection
}

// OpenTime returns how long a breaker stays open.
func (r *BreakerRules) OpenTime(b *OpenBreaker) time.Duration {
	switch {
	case b.Hastened:
		return min(b.Timeout, ShortestOpenTime)
	case b.OwnPath:
		return min(b.Timeout, harmlessProbeDelay)
	case r.MinOpen == 0 && (b.Paced || !r.InGroup):
		return min(b.EarlyProbeDelay(), maxEarlyProbeDelay)
	case b.Unreachable: // a starting process may become reachable at any moment
		delay := harmlessProbeDelay << min(b.Reopened, 10)
		// These extra probes must not postpone the one that is due when the first Timeout ends.
		if left := b.Timeout - (delay - harmlessProbeDelay); left > 0 {
			return min(delay, left)
		}
		return b.Timeout
	}
	return b.Timeout
}

// EarlyProbeDelay returns the minimum open time if no other endpoint takes the calls. It is very
// short if the endpoint refuses connections, because a probe then costs nothing, and a restarting
// server is back in a moment.
func (b OpenBreaker) EarlyProbeDelay() time.Duration {
	if b.EarlyProbes == 0 && b.Unreachable {
		return min(b.Timeout, earlyProbeDelay, ShortestOpenTime<<min(b.Reopened, 10))
	}
	return min(b.Timeout, earlyProbeDelay<<min(b.EarlyProbes, 10))
}

// Stuck reports whether a breaker that is not closed must start afresh, because its probe is overdue
// or its failures are stale. timeout is OpenBreaker.Timeout. age is how long the probe has been in
// flight if there is one, and otherwise how long the breaker has been open and unused.
//
// The age can be negative for a breaker that several tests share, because each testing/synctest
// bubble resets the clock to the year 2000.
func (r *BreakerRules) Stuck(timeout, age time.Duration, probing bool) bool {
	limit := timeout + IdleExpiry
	if probing {
		limit = max(timeout, StuckProbeTimeout)
	} else if r.InGroup {
		limit = timeout + IdleExpiryInGroup
	}
	return age > limit || age < -IdleExpiry
}
