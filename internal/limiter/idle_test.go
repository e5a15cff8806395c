package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// TestIdle checks that a process has no limit after an hour without requests, although the endpoint
// was unresponsive before, and although the usual request rate has fallen to almost zero.
func TestIdle(t *testing.T) {
	w, now := limiter.New(), time.Second
	run := func(took time.Duration, ok bool) (refused int) {
		for range 3000 { // 100 a second
			now += 10 * time.Millisecond
			s, no := w.Acquire(now, limiter.Request{Timeout: time.Second})
			if no != limiter.None {
				refused++
				continue
			}
			w.Release(now+took, s, limiter.Result{OK: ok, Latency: took, Timeout: time.Second})
		}
		return refused
	}
	if n := run(time.Millisecond, true); n > 0 {
		t.Errorf("%d calls were refused while all was well", n)
	}
	for range 200 { // the endpoint is unresponsive
		now += 10 * time.Millisecond
		s, _ := w.Acquire(now, limiter.Request{Timeout: time.Second})
		w.Release(now+time.Second, s, limiter.Result{Latency: time.Second, Timeout: time.Second})
	}
	if now += time.Second; w.State(now).Limit == 0 {
		t.Fatal("there is no limit while nobody is answered")
	}
	now += time.Hour
	if n := run(time.Millisecond, true); n > 0 {
		t.Errorf("%d calls were refused an hour later", n)
	}
}

// TestOnlyRetries checks that an endpoint that gets only retries, because first attempts go
// elsewhere, has a limit like any other.
func TestOnlyRetries(t *testing.T) {
	w, now, sent := limiter.New(), time.Hour, 0
	for range 6000 { // 100 a second, and the endpoint is unresponsive
		now += 10 * time.Millisecond
		if _, no := w.Acquire(now, limiter.Request{Timeout: time.Second, Retry: true}); no == limiter.None {
			sent++
		}
	}
	if sent > 200 {
		t.Errorf("%d of 6000 retries were sent to an endpoint that answers nobody", sent)
	}
}
