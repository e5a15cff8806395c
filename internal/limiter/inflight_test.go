package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// TestAbandonedRequests checks that requests without a timeout do not occupy the limit forever, so
// that the process notices when the endpoint recovers.
func TestAbandonedRequests(t *testing.T) {
	for _, every := range []time.Duration{50 * time.Millisecond, 30 * time.Microsecond} {
		t.Run(every.String(), func(t *testing.T) { hangForEver(t, every) })
	}
}

func hangForEver(t *testing.T, every time.Duration) {
	w := limiter.New()
	caller := limiter.Request{Timeout: time.Second}
	now := time.Minute
	for range 50_000 {
		now += every
		s, _ := w.Acquire(now, caller)
		w.Release(now, s, limiter.Result{OK: true, Latency: 5 * time.Millisecond, Timeout: time.Second})
	}
	sent, late := 0, now+10*time.Second
	for end := late + time.Minute; now < end; now += every {
		if _, no := w.Acquire(now, caller); no == limiter.None && now > late {
			sent++
		}
	}
	if sent < 20 || sent > 100 {
		t.Errorf("%d calls were sent in a minute in which all hang", sent)
	}
	back := now
	for ; w.State(now).AdmitRatio < 1 || w.State(now).MissingResponses; now += every {
		if now > back+20*time.Second {
			t.Fatalf("the endpoint answers again, and the window is %+v", w.State(now))
		}
		if s, no := w.Acquire(now, caller); no == limiter.None {
			w.Release(now, s, limiter.Result{OK: true, Latency: 5 * time.Millisecond, Timeout: time.Second})
		}
	}
}
