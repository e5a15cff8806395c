package clustertest

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// FillLimit makes this process set a concurrency limit for an endpoint, and fills it, so that a
// further call with the given timeout is refused.
func FillLimit(e *upstream.Endpoint, timeout time.Duration) {
	now, as := clock.Now(), upstream.Request{Timeout: timeout}
	for range 120 { // negligible traffic would get no limit
		now += time.Millisecond
		sent, _ := e.Acquire(now, e.Advice(), as)
		e.Release(now, sent, model.Success, time.Millisecond, timeout)
	}
	for _, took := range []time.Duration{time.Millisecond, timeout / 10 * 9} { // the second is above the target
		sent, _ := e.Acquire(now, e.Advice(), as)
		e.Release(now, sent, model.Success, took, timeout)
	}
	for e.HasCapacity(now, e.Advice(), as) {
		_, _ = e.Acquire(now, e.Advice(), as)
	}
}
