package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// calls is a burst of simultaneous requests. Their latencies are independent of each other.
type calls struct {
	after     time.Duration
	n         int
	took      time.Duration
	patience  time.Duration // caller timeout; 0 means 1 s
	mayRefuse bool
}

// TestNegligibleTraffic checks that slow responses cause no refusals in a process with negligible
// traffic, even if its requests come in bursts.
func TestNegligibleTraffic(t *testing.T) {
	const s = time.Second
	for name, all := range map[string][]calls{
		"one is slow":                {{s, 1, 20 * ms, 0, false}, {10 * s, 1, 900 * ms, 0, false}, {5 * s, 10, 20 * ms, 0, false}},
		"one has no answer":          {{s, 1, 20 * ms, 0, false}, {10 * s, 1, 2 * s, 0, false}, {5 * s, 10, 20 * ms, 0, false}},
		"the first ones are slow":    {{s, 8, 700 * ms, 0, false}, {600 * ms, 8, 20 * ms, 0, false}},
		"all are slow after an hour": {{s, 10, 20 * ms, 0, false}, {time.Hour, 10, 800 * ms, 0, false}, {550 * ms, 10, 20 * ms, 0, false}, {2 * s, 10, 20 * ms, 0, false}},
		"one is impatient":           {{s, 1, 20 * ms, 10 * s, false}, {10 * s, 3, 80 * ms, 100 * ms, false}, {s, 10, 20 * ms, 10 * s, false}},
		"nobody was answered":        {{s, 10, 2 * s, 0, false}, {1100 * ms, 10, 20 * ms, 0, true}, {5 * s, 10, 20 * ms, 0, false}},
	} {
		w, now := limiter.New(), time.Hour
		var open endings
		for i, c := range all {
			if now += c.after; c.patience == 0 {
				c.patience = s
			}
			for len(open) > 0 && open[0].at <= now {
				e := open.next()
				w.Release(e.at, e.sent, limiter.Result{OK: e.ok, Latency: e.took, Timeout: c.patience})
			}
			for range c.n {
				now += 200 * time.Microsecond
				sent, no := w.Acquire(now, limiter.Request{Timeout: c.patience})
				if no == limiter.None {
					took := min(c.took, c.patience)
					open.add(ending{at: now + took, took: took, ok: c.took < c.patience, sent: sent})
				} else if !c.mayRefuse {
					t.Fatalf("%s: a call is refused in step %d: %+v", name, i, w.State(now))
				}
			}
		}
	}
}
