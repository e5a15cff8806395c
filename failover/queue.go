package failover

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/lazy"
	"github.com/murmuration-go/murmuration/internal/rank"
)

// Without this library a call without any timeout would wait for a server whose answers are late or missing, and get its own once
// that has caught up. So it is not refused for that. It waits in its group's line, where it is no work for the server if its caller
// goes away.

// queueFor is how long a call waits at most. Most failovers of a database take less.
const queueFor = 30 * time.Second

// queues reports whether a call that the endpoint has refused with err may wait for room there.
func (t *target) queues(ctx context.Context, terms *attempts.Terms, err error) bool {
	c := &t.group.config
	e, open := err.(*breaker.OpenError)
	if !open || terms.Limit(c.Retry.AttemptTimeout) > 0 || c.Await < 0 || terms.Priority.Class > rank.Critical || !t.isCrowded(e) {
		return false
	}
	_, limited := ctx.Deadline()
	return !limited && t.Hangs() > 0
}

// isCrowded reports whether the endpoint has refused a call because answers are late or missing.
func (t *target) isCrowded(e *breaker.OpenError) bool {
	switch {
	case e.Source == breaker.SourceOperator, e.Surge:
		return false
	case e.Source == breaker.SourceCluster:
		return e.Evidence.Late()
	}
	return e.Window > 0 || t.Silent()
}

// waited reports whether a call that would end with a refusal tries again. It has then waited in line, and chosen the endpoint.
func (w *way) waited(ctx context.Context) bool {
	g, at := w.group, w.crowded
	if at == nil || w.call.Sent() > 0 {
		if w.queued != 0 { // its reason to leave is that of the others, too
			g.line.Load().wake(lineWakes)
		}
		return false
	}
	now := clock.Now()
	if w.queued == 0 {
		w.queued = now
		g.shared.Queue()
	}
	woken := !g.closed.Load() && lazy.Get(&g.line).wait(ctx, w.queued+min(queueFor, at.Hangs())-now)
	w.terms.Request().Waited(now, clock.Now())
	switch {
	case g.closed.Load():
		w.refusal = ErrClosed
	case ctx.Err() != nil || w.terms.HasEnded():
		w.refusal = fmt.Errorf("%w while the call waited for room: %w", cmp.Or(ctx.Err(), context.Canceled), w.refusal)
	case woken:
		w.anew()
		return true
	}
	return false
}
