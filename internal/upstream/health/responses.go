package health

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// ResponseTracker tracks the latency and the spacing of responses, to decide whether an attempt
// that its caller abandoned is evidence against the endpoint. The zero ResponseTracker is ready to
// use, and safe for concurrent use.
//
// It does not matter which hop gives up first. The caller may reach its deadline, or the caller's
// own client may disconnect and so cancel the inbound request. The latter is normal in a chain of
// services with equal timeouts, because the outer one expires a few milliseconds earlier. If
// cancellations were ignored, an unresponsive service would leave no evidence.
type ResponseTracker struct {
	tail          quantile.P95    // of the latency of successful attempts
	missed        atomic.Uint32   // attempts abandoned since the last success
	cancellations atomic.Uint32   // distinct cancellations since then; see Record.DuplicateCancel
	last          atomic.Int64    // time of the last success, to within successResolution
	gap           quantile.Median // of the times between successes that reach successResolution
}

// successResolution is the precision of the time of the last success. Without it, every healthy
// call would write to that shared word.
const successResolution = 10 * time.Millisecond

// AddLatency records the latency of a successful attempt. A sample of the attempts is enough.
func (g *ResponseTracker) AddLatency(took time.Duration) { g.tail.Add(took) }

// Succeeded records that an attempt succeeded at now.
func (g *ResponseTracker) Succeeded(now time.Duration) {
	if g.missed.Load() != 0 { // the check spares healthy calls the write
		g.missed.Store(0)
	}
	if g.cancellations.Load() != 0 {
		g.cancellations.Store(0)
	}
	if since := now - time.Duration(g.last.Load()); since >= successResolution || since < 0 {
		if g.last.Swap(int64(now)) != 0 && since > 0 {
			g.gap.Add(since)
		}
	}
}

// Tail returns the 95th percentile of the latency of successful attempts, or 0 if that is unknown.
func (g *ResponseTracker) Tail() time.Duration { return g.tail.Value() }

// Gap returns the median time between two successes, or successResolution if that is shorter or
// unknown.
func (g *ResponseTracker) Gap() time.Duration { return max(g.gap.Value(), successResolution) }

// SucceededWithin reports whether an attempt succeeded less than d before now.
func (g *ResponseTracker) SucceededWithin(d, now time.Duration) bool {
	last := time.Duration(g.last.Load())
	return last != 0 && now-last < d
}

// TimeLimit describes how long an attempt is allowed to take.
type TimeLimit struct {
	Timeout       time.Duration // its own timeout, or else the time to the deadline, or else 1 s
	CallerTimeout time.Duration // how long a response is useful to the caller
	Configured    bool          // the attempt has a timeout of its own
	Cancelled     bool          // it was cancelled early, or a client chose its deadline
	Unset         bool          // there is no deadline, or a client chose it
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

// Overdue reports whether an attempt that was abandoned at now counts as timed out, because it ran
// clearly longer than nearly all responses take. thr is the latency above which the cluster
// considers a success slow, or 0.
//
// Any client can repeatedly send a slow request and disconnect. So a cancelled attempt counts only
// if no attempt succeeded while it ran.
//
// Until the latency is known, the threshold is half of the allowed time. The whole of it would not
// work: it is usually the time left until the deadline.
func (g *ResponseTracker) Overdue(now, took, thr time.Duration, w TimeLimit) bool {
	long := max(thr, 2*g.tail.Value())
	switch {
	case long == 0 && !w.Configured && w.Cancelled:
		long = math.MaxInt64 // there is no basis for a threshold
	case long == 0:
		long = w.Timeout / 2
	case w.Configured:
		long = min(long, w.Timeout-w.Timeout/5) // it was about to time out
	}
	some := w.Timeout / 2 // some responses should have arrived by then
	if !w.Configured && w.Cancelled {
		some = max(some, g.tail.Value()/2) // the time allowed is only a guess
	}
	if tail := g.tail.Value(); tail > 0 { // nearly all responses arrive sooner
		some = min(some, tail)
	}
	if last := time.Duration(g.last.Load()); w.Cancelled && last != 0 && last > now-took && last <= now {
		return false
	}
	return took > long || took > some && g.missed.Add(1) > maxMissed
}
