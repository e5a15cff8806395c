package limiter

import (
	"testing"
	"time"
)

func TestFirstResponseReplacesTheColdStartTimeout(t *testing.T) {
	const start, latency = time.Hour, 10 * time.Millisecond
	l := New()
	p, _ := l.Acquire(start, Request{TimeoutUnset: true})
	l.Release(start+latency, p, Result{OK: true, Latency: latency})
	if got := l.CallerTimeout(); got != defaultTimeout {
		t.Errorf("the assumed timeout is %v after a fast response, want %v", got, defaultTimeout)
	}
}
