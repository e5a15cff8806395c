package breaker

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/awake"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/coord"
	"github.com/murmuration-go/murmuration/internal/host"
	"github.com/murmuration-go/murmuration/internal/served"
)

// tell notes how an attempt has ended that was made while this process serves a request. If the request
// fails too, its client is told that the fault lies below.
func (b *Breaker) tell(ctx context.Context, err error, o coord.Outcome, took time.Duration, w host.Wait, thr time.Duration) {
	if o == coord.Success && err != nil && DefaultClassify(err) == OutcomeNeutral {
		o = coord.Neutral // the endpoint works, but the request may still fail for its answer
	}
	if o == coord.Success {
		attempts.Of(ctx).Request().Succeeded(b.service())
		return
	}
	m := attempts.MarkOf(err)
	b.shared.Named(clock.Now(), m.Because)
	c := served.Call{Service: b.service(), Below: m.Because}
	switch o {
	case coord.Neutral:
		if !m.Below {
			if err != nil && (ctx.Err() == nil || gaveUp(ctx)) {
				attempts.Of(ctx).Request().Unsure()
			}
			return
		}
		b.shared.Excuse()
	case coord.Slow:
		bounded := w.Own || !isCancelled(ctx)
		if bounded && took > w.Timeout+w.Timeout/4 { // the timeout came late, so this process was held up, and perhaps nobody else
			awake.Late(clock.Now(), took-w.Timeout)
			attempts.Of(ctx).Request().Unsure()
			return
		}
		if thr == 0 {
			thr = 2 * b.latency.Value()
		}
		c.Timeout, c.Maybe = w.Timeout, took <= thr
	case coord.Success, coord.Failure:
	}
	attempts.Of(ctx).Request().Failed(c)
}

// tellRefused notes that an attempt was refused that would have been made while this process serves a request.
func (b *Breaker) tellRefused(ctx context.Context, err error) {
	if attempts.Of(ctx).Request() == nil {
		return
	}
	e, ok := err.(*OpenError)
	attempts.Of(ctx).Request().Failed(served.Call{
		Service: b.service(), Timeout: b.timeout(ctx).Timeout, Refused: true, Maybe: ok && (e.Surge || e.Source != SourceOperator && e.Evidence.State == "closed"),
	})
}

// service returns the name of what the endpoint belongs to.
func (b *Breaker) service() string {
	if b.config.Service == "" {
		return b.endpoint
	}
	return b.config.Service
}
