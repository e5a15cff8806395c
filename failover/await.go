package failover

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/ledger"
	"github.com/murmuration-go/murmuration/internal/route"
)

// notice remembers whether the last attempt of the group has reached anybody. It is for refusals: a breaker does not
// say why it has opened.
func (g *Group) notice(err error) {
	if lost := err != nil && attempts.Unreached(err); g.nobody.Load() != lost { // to write seldom
		g.nobody.Store(lost)
	}
}

// awaits reports whether the call goes on although it would end, or pay for a retry, because nobody can be reached. It
// has then waited, and chosen the endpoint of the next attempt. Since nothing was sent, that costs no token.
func (w *way) awaits(ctx context.Context, err error, ran bool) bool {
	g := w.group
	switch {
	case !ran:
		e, ok := err.(*breaker.OpenError)
		if !ok || e.Source != breaker.SourceLocal || e.Phi > 0 || e.Surge || !g.nobody.Load() {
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

// anew chooses the endpoint as for a new call, after a wait in which much may have changed.
func (w *way) anew() {
	w.routes, w.step = w.group.first()
	w.course, w.refusal, w.left, w.crowded = route.From(w.step), nil, diversion{}, nil
}
