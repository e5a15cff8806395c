package evidence

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file tracks the latency and the spacing of responses, to decide whether an attempt that its
// caller abandoned is evidence against the endpoint.
//
// It does not matter which hop gives up first. The caller may reach its deadline, or the caller's
// own client may disconnect and so cancel the inbound request. The latter is normal in a chain of
// services with equal timeouts, because the outer one expires a few milliseconds earlier. If
// cancellations were ignored, an unresponsive service would leave no evidence.

// successResolution is the precision of the time of the last success. Without it, every healthy
// call would write to that shared word.
const successResolution = 10 * time.Millisecond

// AddLatency records the latency of a successful attempt. A sample of the attempts is enough.
func (r *Record) AddLatency(took time.Duration) {
	r.latency.Add(took)
	r.tail.Add(took)
}

// Latency returns the median latency of successful attempts, or 0 if that is unknown.
func (r *Record) Latency() time.Duration { return r.latency.Value() }

// SampleLatency is AddLatency for an attempt that began at the given time.
func (r *Record) SampleLatency(began, took time.Duration) {
	switch {
	case !r.latency.Warm():
		r.warmupEnd.Store(int64(began + took))
		r.AddLatency(took)
	case r.InWarmup(began):
		// The fastest responses of a first batch arrive first, and may fill the warm-up alone.
		r.latency.Add(took)
		r.tail.AddEarly(took)
	default:
		r.AddLatency(took)
	}
}

// InWarmup reports whether an attempt began while there were too few samples of the latency.
func (r *Record) InWarmup(began time.Duration) bool {
	return !r.latency.Warm() || began < time.Duration(r.warmupEnd.Load())
}

// succeeded records that an attempt succeeded at now.
func (r *Record) succeeded(now time.Duration) {
	if r.missed.Load() != 0 { // the check spares healthy calls the write
		r.missed.Store(0)
	}
	if r.cancellations.Load() != 0 {
		r.cancellations.Store(0)
	}
	if since := now - time.Duration(r.lastSuccess.Load()); since >= successResolution || since < 0 {
		if r.lastSuccess.Swap(int64(now)) != 0 && since > 0 {
			r.gap.Add(since)
		}
	}
}

// SetLastLatency records the latency of the success that Add has just recorded.
func (r *Record) SetLastLatency(took time.Duration) {
	r.lastLatency.Store(int64(took))
	r.forgetSlowPeriod(took)
}

// lastLatencyMemory is how long the latency of the last success shows what other callers wait for.
const lastLatencyMemory = 15 * time.Second

// Tail returns the 95th percentile of the latency of successful attempts, or 0 if that is unknown.
func (r *Record) Tail() time.Duration { return r.tail.Value() }

// Gap returns the median time between two successes, but at least successResolution, even if the
// median is unknown.
func (r *Record) Gap() time.Duration { return max(r.gap.Value(), successResolution) }

// LastSuccess returns when an attempt last succeeded, or 0 if none has.
func (r *Record) LastSuccess() time.Duration { return time.Duration(r.lastSuccess.Load()) }

// SucceededWithin reports whether an attempt succeeded less than d before now.
func (r *Record) SucceededWithin(d, now time.Duration) bool {
	return within(d, time.Duration(r.lastSuccess.Load()), now)
}

// TimeLimit describes how long an attempt is allowed to take.
type TimeLimit struct {
	Timeout       time.Duration // its own timeout, or else the time to the deadline, or else 1 s
	CallerTimeout time.Duration // how long a response is useful to the caller
	Configured    bool          // the attempt has a timeout of its own
	Cancelled     bool          // it was cancelled early, or a client chose its deadline
	Unset         bool          // there is no deadline, or a client chose it
}

// A deadline counts as at least MinCallerTimeout away, and as a timeout of at most maxDeadlineTimeout.
const (
	MinCallerTimeout   = 100 * time.Millisecond
	maxDeadlineTimeout = 10 * time.Second
)

// UntilDeadline returns the limit of an attempt that only a deadline ends, after the time left. fromClient
// says that the client of an incoming request has chosen it.
func UntilDeadline(left time.Duration, fromClient bool) TimeLimit {
	left = max(left, MinCallerTimeout)
	return TimeLimit{Timeout: min(left, maxDeadlineTimeout), CallerTimeout: left, Cancelled: fromClient, Unset: fromClient}
}

// Reported returns the timeout against which the aggregators count an outcome as slow. A deadline that a
// client chose for its own request is not trusted for that.
func (w *TimeLimit) Reported() time.Duration {
	if w.Cancelled {
		return coord.DefaultAttemptTimeout
	}
	return w.Timeout
}

// Known returns CallerTimeout, or 0 if the program has not set it.
func (w *TimeLimit) Known() time.Duration {
	if w.Unset {
		return 0
	}
	return w.CallerTimeout
}

// maxMissed is how many consecutive attempts may be abandoned before they count as evidence, even
// though each was abandoned too early to count by itself. If one call in three succeeds in time,
// such a streak occurs by chance once in thousands of calls.
const maxMissed = 20

// AbandonedLate reports whether an attempt that was abandoned at now counts as timed out, because it ran
// clearly longer than nearly all responses take. thr is the latency above which the cluster
// considers a success slow, or 0.
//
// Any client can repeatedly send a slow request and disconnect. So a cancelled attempt counts only
// if no attempt succeeded while it ran.
//
// Until the latency is known, the threshold is half of the allowed time. The whole of it would not
// work: it is usually the time left until the deadline.
func (r *Record) AbandonedLate(now, took, thr time.Duration, w TimeLimit) bool {
	if w.Configured && took < time.Duration(r.lastLatency.Load()) && r.SucceededWithin(lastLatencyMemory, now) {
		return false // The endpoint still responds within the timeout that the program has set.
	}
	long := max(thr, 2*r.tail.Value()) // beyond this, a single attempt counts
	switch {
	case long == 0 && !w.Configured && w.Cancelled:
		long = math.MaxInt64 // there is no basis for a threshold
	case long == 0:
		long = w.Timeout / 2
	case w.Configured:
		long = min(long, w.Timeout-w.Timeout/5) // it was about to time out
	}
	some := w.Timeout / 2 // some responses should have arrived by then; see maxMissed
	if !w.Configured && w.Cancelled {
		some = max(some, r.tail.Value()/2) // the time allowed is only a guess
	}
	if tail := r.tail.Value(); tail > 0 { // nearly all responses arrive sooner
		some = min(some, tail)
	}
	last := time.Duration(r.lastSuccess.Load())
	succeededMeanwhile := last != 0 && last > now-took && last <= now
	if w.Cancelled && succeededMeanwhile {
		return false
	}
	if took > long {
		return true
	}
	if took <= some {
		return false
	}
	return r.missed.Add(1) > maxMissed
}

// DuplicateCancel reports whether an attempt was cancelled so soon after the last counted
// cancellation that no response was due in between. A user who closes a page with a dozen slow
// charts is one event, not a dozen consecutive failures. This also keeps an untrusted client from
// fabricating a streak of failures between two requests of other clients.
//
// After maxCancellations counted cancellations without a response in between, every cancellation
// counts.
func (r *Record) DuplicateCancel(now time.Duration) bool {
	if r.Abandoned() {
		return false
	}
	last := r.events().cancelledAt.Load()
	if within(r.Gap(), time.Duration(last), now) {
		return true
	}
	if !r.events().cancelledAt.CompareAndSwap(last, int64(now)) {
		return true // Another cancellation has just counted.
	}
	r.cancellations.Add(1)
	return false
}

// maxCancellations is how often callers must have cancelled attempts late, at separate times and
// without any response in between, before the endpoint counts as unresponsive.
const maxCancellations = 3

// Abandoned reports whether callers keep cancelling because the endpoint is unresponsive.
func (r *Record) Abandoned() bool { return r.cancellations.Load() >= maxCancellations }
