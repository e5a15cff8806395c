package upstream

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// Timing tracks a service's latency and its callers' timeouts, to detect an AttemptTimeout that
// does not fit them. It is safe for concurrent use. A nil Timing records nothing.
type Timing struct {
	configured atomic.Pointer[[]time.Duration] // the timeouts of the open breakers; nil if none

	timeout atomic.Int64    // of the last attempt
	latency quantile.P95    // of the attempts that succeed
	wait    quantile.Median // of the time that callers with a deadline leave for an attempt
}

// setConfigured replaces the timeouts about which Mismatch may warn.
func (t *Timing) setConfigured(timeouts []time.Duration) {
	if len(timeouts) == 0 {
		t.configured.Store(nil)
		return
	}
	t.configured.Store(new(timeouts)) // With &timeouts, the case above would allocate too.
}

func (t *Timing) isConfigured(timeout time.Duration) bool {
	all := t.configured.Load()
	return all != nil && slices.Contains(*all, timeout)
}

// Add records a successful attempt. timeout is the configured one. wait is how long the caller
// would have waited for the attempt, or 0 if it has no deadline.
func (t *Timing) Add(timeout, took, wait time.Duration) {
	if t == nil || timeout <= 0 {
		return
	}
	t.timeout.Store(int64(timeout))
	t.latency.Add(took)
	if wait > 0 {
		t.wait.Add(wait)
	}
}

// TimeoutMismatch describes an AttemptTimeout that is too short or too long. The zero value means
// that it fits.
type TimeoutMismatch struct {
	Timeout       time.Duration
	Latency       time.Duration // the 95th percentile, if it is too close to Timeout
	CallerTimeout time.Duration // the median, if it is no longer than Timeout
}

// maxTailFraction is the largest acceptable ratio of the 95th percentile of the latency to the
// timeout. Above it, about 1% of attempts time out.
const maxTailFraction = .7

// Mismatch returns what is wrong with the AttemptTimeout. It reports nothing until there are enough
// samples, and nothing about a timeout that no open breaker has.
func (t *Timing) Mismatch() (m TimeoutMismatch) {
	timeout := time.Duration(t.timeout.Load())
	if !t.isConfigured(timeout) {
		return m
	}
	if takes := t.latency.Value(); t.latency.Warm() && takes > time.Duration(maxTailFraction*float64(timeout)) {
		m = TimeoutMismatch{Timeout: timeout, Latency: takes}
	}
	if wait := t.wait.Value(); t.wait.Warm() && wait <= timeout {
		m.Timeout = timeout
		m.CallerTimeout = wait
	}
	return m
}
