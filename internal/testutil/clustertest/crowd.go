package clustertest

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Crowd fills the window of this process for an endpoint whose callers wait so long, so that there is no room for another call.
func Crowd(e *upstream.Endpoint, timeout time.Duration) {
	now, as := clock.Now(), upstream.Asker{Timeout: timeout}
	for range 120 { // few calls would be no load
		now += time.Millisecond
		sent, _ := e.Enter(now, e.Advice(), as)
		e.Over(now, sent, model.Success, time.Millisecond, timeout)
	}
	for _, took := range []time.Duration{time.Millisecond, timeout / 10 * 9} { // the second one is late
		sent, _ := e.Enter(now, e.Advice(), as)
		e.Over(now, sent, model.Success, took, timeout)
	}
	for e.HasRoom(now, e.Advice(), as) {
		_, _ = e.Enter(now, e.Advice(), as)
	}
}
