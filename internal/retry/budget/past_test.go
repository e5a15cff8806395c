package budget

import (
	"testing"
	"time"
)

// retriesUntilSuppressed sends requests that always time out among others that succeed, and returns
// how many of them are retried before the guard suppresses one.
func retriesUntilSuppressed(g *timeoutGuard, now time.Duration) (n int) {
	for ; ; n++ {
		for range rateSamples {
			g.recordSuccess(false)
		}
		if g.suppress(now, false) {
			return n
		}
		g.recordSuccess(false)
		g.recordRepeatedTimeout(now)
	}
}

func TestOldTimeoutsDoNotDelaySuppression(t *testing.T) {
	const then, now = time.Hour, time.Hour + 10*time.Minute
	for name, timeout := range map[string]func(*timeoutGuard){
		"a hang":      func(g *timeoutGuard) { g.suppress(then, false) },
		"packet loss": func(g *timeoutGuard) { g.suppress(then, false); g.recordSuccess(true) },
	} {
		var old timeoutGuard
		for range rateSamples {
			timeout(&old)
		}
		if got, want := retriesUntilSuppressed(&old, now), retriesUntilSuppressed(new(timeoutGuard), now); got > want {
			t.Errorf("after %s, %d expensive requests are retried, and %d without that past", name, got, want)
		}
	}
}
