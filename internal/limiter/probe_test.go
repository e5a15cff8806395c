package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// TestColdStartProbeIntervals checks that a process probes at growing intervals if the server hangs
// from the start, and that it notices the recovery within a fraction of the outage's length.
func TestColdStartProbeIntervals(t *testing.T) {
	for _, hangs := range []time.Duration{5 * time.Second, 20 * time.Second, time.Minute} {
		w, begin := limiter.New(), time.Hour
		type open struct {
			at time.Duration
			s  limiter.Permit
		}
		var all []open
		last := begin
		for now := begin; ; now += 2 * time.Millisecond {
			for len(all) > 0 && now-all[0].at >= time.Second {
				w.Release(now, all[0].s, limiter.Result{Latency: time.Second, Timeout: time.Second})
				all = all[1:]
			}
			s, no := w.Acquire(now, limiter.Request{Timeout: time.Second})
			if no != limiter.None {
				continue
			}
			if now > begin+hangs {
				if after := now - begin - hangs; after > hangs/3 {
					t.Errorf("after %v the first call is sent %v late", hangs, after)
				}
				break
			}
			all, last = append(all, open{now, s}), now
		}
		if hangs >= time.Minute && begin+hangs-last < 2*time.Second {
			t.Errorf("after %v a call is sent %v before the end", hangs, begin+hangs-last)
		}
	}
}
