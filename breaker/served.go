package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/awake"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/coord"
	"github.com/murmuration-go/murmuration/internal/served"
)

// tell notes how an attempt has ended that was made while this process serves a request. If the request
// fails too, its client is told that the fault lies below.
func (b *Breaker) tell(at *attempt, by caller, err error, o coord.Outcome, took time.Duration) {
	request, w, thr := at.terms.Request(), at.wait, at.advice.Thr
	if o == coord.Success && err != nil && DefaultClassify(err) == OutcomeNeutral {
		o = coord.Neutral // the endpoint works, but the request may still fail for its answer
	}
	if o == coord.Success {
		request.Succeeded(b.service())
		return
	}
	m := attempts.MarkOf(err)
	b.shared.Named(clock.Now(), m.Because)
	c := served.Call{Service: b.service(), Below: m.Because}
	switch o {
	case coord.Neutral:
		if !m.Below {
			if err != nil && (!by.ended || by.gaveUp) {
				request.Unsure()
			}
			return
		}
		b.shared.Excuse()
	case coord.Slow:
		bounded := w.Own || !by.cancelled
		if bounded && took > w.Timeout+w.Timeout/4 { // the timeout came late, so this process was held up, and perhaps nobody else
			awake.Late(clock.Now(), took-w.Timeout)
			request.Unsure()
			return
		}
		if thr == 0 {
			thr = 2 * b.record.Latency.Value()
		}
		c.Timeout, c.Maybe = w.Timeout, took <= thr
	case coord.Success, coord.Failure:
	}
	request.Failed(c)
}

// service returns the name of what the endpoint belongs to.
func (b *Breaker) service() string {
	if b.config.Service == "" {
		return b.endpoint
	}
	return b.config.Service
}
