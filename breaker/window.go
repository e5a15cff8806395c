package breaker

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// crowded has the refusals for calls that find no room. Each is prepared for many calls.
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
		r.err.Window = 0 // it is not why
	}
	at.Store(r)
	b.notify()
	return &r.err
}

// full returns the refusal of a call because of those that are under way.
func (b *Breaker) full(now time.Duration) *OpenError {
	w := b.shared.Window(now)
	return &OpenError{
		Service: b.config.Load().Service, Endpoint: b.endpoint, Source: SourceLocal,
		Phi: max(w.AdmitRatio, .01), Window: max(int(w.Limit), 1), Evidence: b.seen(&w), look: b.shared.Look(now),
	}
}

// seen returns on what the window rests. If no attempt has ended lately, these are the ones that got no answer before, or still wait.
func (b *Breaker) seen(w *limiter.State) Evidence {
	v, n := b.shared.Own(), uint64(w.Missed)
	if v.Outcomes == 0 {
		v.Outcomes, v.Failures, v.Silent = n, n, n
	}
	return v
}

// leavesLoad reports whether the local machine leaves it to others to judge what may be load: the window of this process, and
// the cluster. It then opens only if hardly anything succeeds. Who has set the rule for opening means it, and only the cluster
// knows better.
func (b *Breaker) leavesLoad(a *model.Advice) bool {
	return a.Lately && !(b.config.Load().ruled && a.Alone()) && !b.shared.WatchOnly()
}

// oldConnections is how long after an answer broken connections may all be old ones, to a server that has gone. Each call uses one up,
// and then new ones are made. If there are other endpoints, calls had better go there.
const oldConnections = 5 * time.Second

// judged returns what the local machine is told of an attempt, once the window has been told.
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

// responseGaps is for how many usual gaps between two successes a server still counts as working.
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

// hangs reports whether the concurrency limit of a standalone breaker has found the endpoint unresponsive,
// and has been lowered for that. Timeouts then open the breaker, so that its state and hooks report them.
func (b *Breaker) hangs(now time.Duration) bool {
	if !b.record.Standalone {
		return false
	}
	w := b.shared.Window(now)
	return w.NoRetry && w.Limit > 0
}

// oneByOne reports whether this process makes one call after the other. Its window always has room for that, so if each of them
// times out, only the local machine can see to it that the next ones go elsewhere.
func (b *Breaker) oneByOne(now time.Duration) bool {
	w := b.shared.Window(now)
	return w.InFlight == 0 && w.AdmitRatio == 1
}
