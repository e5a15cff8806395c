package failover

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/lazy"
	"github.com/murmuration-go/murmuration/internal/ledger"
	"github.com/murmuration-go/murmuration/internal/rank"
	"github.com/murmuration-go/murmuration/internal/route"
)

// awaits reports whether the call goes on although it would end, or pay for a retry, because nobody can be reached. It
// has then waited, and chosen the endpoint of the next attempt. Since nothing was sent, that costs no token.
func (w *way) awaits(ctx context.Context, err error, ran bool) bool {
	g := w.group
	switch {
	case !ran:
		e, ok := err.(*breaker.OpenError)
		if !ok || e.Source != breaker.SourceLocal || e.Phi > 0 || e.Surge || !lazy.Get(&g.line).lost.Load() {
			return false
		}
	case !attempts.Unreached(err) || !w.call.MayDivert(ctx, err):
		return false
	}
	room := ledger.NoDeadline
	if d, limited := ctx.Deadline(); limited {
		room = time.Until(d)
	}
	now, p := clock.Now(), &g.config.Retry
	wait, ok := w.await.Again(now, g.config.Await, room, ledger.Backoff{Base: p.BaseDelay, Max: p.MaxDelay}, rand.Float64())
	if !ok || !attempts.Sleep(ctx, wait) {
		return false
	}
	w.terms.Request().Waited(now, clock.Now())
	if ran {
		w.call.Unreached(err)
	} else { // the next attempt may be the probe, so that the call finds out soon
		g.probesEarly(w.targets[w.course.At()])
	}
	w.anew()
	return true
}

// queues reports whether a call that would end with a refusal tries again. It has then waited in line, and chosen the endpoint.
//
// That is for calls without any timeout, if answers are late or missing. Without this library they would wait for theirs, and get it
// once the server has caught up. Here they wait, too, but are no work for the server if their callers go away meanwhile.
func (w *way) queues(ctx context.Context) bool {
	g := w.group
	if w.terms.Limit(g.config.Retry.AttemptTimeout) > 0 || g.config.Await < 0 || w.call.Sent() > 0 || w.terms.Priority.Class > rank.Critical {
		return false
	}
	if _, limited := ctx.Deadline(); limited || g.closed.Load() || !w.forLoad() {
		return false
	}
	l, now := lazy.Get(&g.line), clock.Now()
	if w.queued == 0 {
		w.queued = now
	}
	if l.fails() || !l.wait(ctx, w.queued+lineFor-now) || g.closed.Load() {
		return false
	}
	w.terms.Request().Waited(now, clock.Now())
	w.anew()
	return true
}

// forLoad reports whether the call was refused because answers are late or missing, where callers wait for long.
func (w *way) forLoad() bool {
	e, ok := w.refusal.(*breaker.OpenError)
	if !ok || e.Source == breaker.SourceOperator || e.Surge {
		return false
	}
	own := w.targets[w.course.At()].Window()
	return !own.Impatient && (e.Window > 0 || own.Silent || e.Source == breaker.SourceCluster && e.Evidence.Late())
}

// anew chooses the endpoint as for a new call, after a wait in which much may have changed.
func (w *way) anew() {
	w.course, w.refusal, w.left = route.Call{}, nil, diversion{}
	w.begin()
}
