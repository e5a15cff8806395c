package breaker

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// limitErrors caches the errors for calls that the concurrency limit refuses: one each for first
// attempts, traffic spikes and retries.
type crowded [3]atomic.Pointer[refusal]

func (m *machine) Crowded(now time.Duration, surge, retry bool) error {
	b, c := (*Breaker)(m), syncutil.LoadOrInit(&m.crowded)
	at := &c[0]
	if surge {
		at = &c[1]
	}
	if retry {
		at = &c[2]
	}
	if r := at.Load(); r != nil && now-r.made < refreshed {
		return &r.err
	}
	r := &refusal{made: now, err: *b.full(now)}
	if r.err.Surge, r.err.Retry = surge, retry; surge {
		r.err.Window = 0 // the limit is not the reason
	}
	at.Store(r)
	b.notify()
	return &r.err
}

// newLimitError returns the error for a call that the concurrency limit refuses.
func (b *Breaker) full(now time.Duration) *OpenError {
	w := b.shared.Window(now)
	return &OpenError{
		Service: b.config.Load().Service, Endpoint: b.endpoint, Source: SourceLocal,
		Phi: max(w.AdmitRatio, .01), Window: max(int(w.Limit), 1), Evidence: b.seen(&w), look: b.shared.Look(now),
	}
}

// limitEvidence returns the evidence behind the concurrency limit. If no attempt has ended
// recently, it counts the attempts that timed out earlier or are overdue.
func (b *Breaker) seen(w *limiter.State) Evidence {
	v, n := b.shared.Own(), uint64(w.Missed)
	if v.Outcomes == 0 {
		v.Outcomes, v.Failures, v.Silent = n, n, n
	}
	return v
}

// delegatesOverload reports whether the local state machine leaves possible overload to the
// concurrency limit and the cluster. It then opens only if almost no attempt succeeds. A rule for
// opening that the program has set takes precedence over the limit, but not over the cluster.
func (b *Breaker) leavesLoad(a *model.Advice) bool {
	return a.Lately && !(b.config.Load().ruled && a.Alone()) && !b.shared.WatchOnly()
}

// staleConnectionPeriod is how long after a success broken connections may all be stale ones to a
// server that has gone. Each call uses one up, after which new ones are dialled. If there are other
// endpoints, calls should go there instead.
const oldConnections = 5 * time.Second

// localOutcome returns the outcome that the local state machine counts for an attempt. It is
// neutral for failures that stale connections or overload explain. The limiter has already recorded
// the attempt.
func (b *Breaker) judged(o model.Outcome, err error, now time.Duration) model.Outcome {
	elsewhere := b.record.Service != nil && !b.record.OnlyOne.Load()
	switch {
	case o == model.Failure && !b.config.Load().ruled && !elsewhere && attempts.Broke(err) && b.record.GivenUp.AnsweredWithin(oldConnections, now),
		o == model.Failure && !b.config.Load().ruled && b.fullButWorking(err, now),
		o == model.Slow && b.shared != nil && b.leavesLoad(b.shared.Advice()) && (b.record.OnlyOne.Load() || !b.oneByOne(now) && !b.hangs(now)):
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
func (b *Breaker) fullButWorking(err error, now time.Duration) bool {
	if !attempts.MarkOf(err).Unavailable || attempts.Unreached(err) || State(b.life.Load().state.Load()) != Closed {
		return false
	}
	r := b.record
	rejectingFor := syncutil.LoadOrInit(&b.rejections).add(now)
	return r.GivenUp.AnsweredWithin(min(responseGaps*(r.Latency.Value()+r.GivenUp.Gap()), oldConnections), now) &&
		(r.GivenUp.AnsweredWithin(rejectingFor, now) || b.shared.Window(now).InFlight > 0)
}

// rejections has the times of the first and the last rejection by a server, in a run without long gaps.
type rejections struct{ first, last atomic.Int64 }

// add records a rejection, and returns how long the run has lasted.
func (r *rejections) add(now time.Duration) time.Duration {
	if now-time.Duration(r.last.Swap(int64(now))) > oldConnections {
		r.first.Store(int64(now))
	}
	return now - time.Duration(r.first.Load())
}

// unresponsive reports whether the concurrency limit of a standalone breaker has found the endpoint
// unresponsive, and has been lowered for that. Timeouts then open the breaker, so that its state
// and hooks report them.
func (b *Breaker) hangs(now time.Duration) bool {
	if !b.record.Standalone {
		return false
	}
	w := b.shared.Window(now)
	return w.NoRetry && w.Limit > 0
}

// sequential reports whether this process makes one call at a time. The concurrency limit always
// admits such calls, so if each of them times out, only the local state machine can redirect the
// next ones.
func (b *Breaker) oneByOne(now time.Duration) bool {
	w := b.shared.Window(now)
	return w.InFlight == 0 && w.AdmitRatio == 1
}
