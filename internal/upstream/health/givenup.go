package health

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// GivenUp judges attempts that ended because nobody waited for them any longer. The zero GivenUp is ready to use, and
// safe for concurrent use.
//
// Who gives up first does not matter. It may be the caller, by a deadline, or the caller's own caller, whose client goes
// away and so cancels the request that is being served. In a chain of services with the same timeout that is the
// rule, because the upper one gives up some milliseconds earlier. If that said nothing, a service that answers nobody
// would leave no evidence.
type GivenUp struct {
	tail   quantile.P95    // of the latency of answers
	missed atomic.Uint32   // attempts given up since one was last answered
	left   atomic.Uint32   // separate times at which callers have hung up since then; see Record.SameLeave
	last   atomic.Int64    // when one was, to within often
	gap    quantile.Median // of the time between answers, if that is often or more
}

// often is how closely the time of the last answer is known. Nothing else keeps healthy calls from writing it all the time.
const often = 10 * time.Millisecond

// Answered takes in how long a successful attempt took. It is enough to add one now and then.
func (g *GivenUp) Answered(took time.Duration) { g.tail.Add(took) }

// Succeeded notes that an attempt was answered at now.
func (g *GivenUp) Succeeded(now time.Duration) {
	if g.missed.Load() != 0 { // the check spares healthy calls the write
		g.missed.Store(0)
	}
	if g.left.Load() != 0 {
		g.left.Store(0)
	}
	if since := now - time.Duration(g.last.Load()); since >= often || since < 0 {
		if g.last.Swap(int64(now)) != 0 && since > 0 {
			g.gap.Add(since)
		}
	}
}

// Tail returns the 95th percentile of the latency of successful attempts, or 0 if that is unknown.
func (g *GivenUp) Tail() time.Duration { return g.tail.Value() }

// Gap returns how much time usually lies between two answers, or often if that is less or unknown.
func (g *GivenUp) Gap() time.Duration { return max(g.gap.Value(), often) }

// AnsweredWithin reports whether an attempt was answered less than d before now.
func (g *GivenUp) AnsweredWithin(d, now time.Duration) bool {
	last := time.Duration(g.last.Load())
	return last != 0 && now-last < d
}

// Wait is how long an attempt that was given up might have gone on.
type Wait struct {
	Timeout   time.Duration // its own timeout, or else what the deadline left, or else a second
	Patience  time.Duration // how long its caller waits for an answer that is of use
	Own       bool          // it has one of its own
	Cancelled bool          // it had no deadline, or that was not over, or a client has chosen it
	Unsaid    bool          // the program has not said Patience: there is no deadline, or a client has chosen it
}

// Known returns Patience, or 0 if the program has not said it.
func (w *Wait) Known() time.Duration {
	if w.Unsaid {
		return 0
	}
	return w.Patience
}

// mostMissed is how many attempts may be given up in a row, with no other end between them, before they are evidence
// even though each was given up too soon by itself. If one call in three is answered in time, such a row comes by
// chance once in thousands of calls.
const mostMissed = 20

// Overdue reports whether an attempt that was given up at now counts as one without an answer: it had run for clearly longer
// than nearly all answers take. thr is the latency above which the cluster calls a success slow, or 0.
//
// Anybody can ask for what takes long and go away, as often as he likes. So an attempt that was cancelled counts only if nobody
// was answered while it ran.
//
// How long answers take is not known at first, and thr is then a part of the time allowed. That time is mostly what the
// deadline left, so it would always be exceeded. Hence half of it.
func (g *GivenUp) Overdue(now, took, thr time.Duration, w Wait) bool {
	long := max(thr, 2*g.tail.Value())
	switch {
	case long == 0 && !w.Own && w.Cancelled:
		long = math.MaxInt64 // nothing tells how long the attempt might have gone on
	case long == 0:
		long = w.Timeout / 2
	case w.Own:
		long = min(long, w.Timeout-w.Timeout/5) // it was about to time out
	}
	some := w.Timeout / 2 // after that time there should have been some answers
	if !w.Own && w.Cancelled {
		some = max(some, g.tail.Value()/2) // the time allowed is only a guess
	}
	if tail := g.tail.Value(); tail > 0 { // nearly all answers come sooner
		some = min(some, tail)
	}
	if last := time.Duration(g.last.Load()); w.Cancelled && last != 0 && last > now-took && last <= now {
		return false
	}
	return took > long || took > some && g.missed.Add(1) > mostMissed
}
