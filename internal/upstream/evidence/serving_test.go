package evidence

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestServesOthers(t *testing.T) {
	// Each case has a run of 20 failures, some successes, and a second run.
	for _, tc := range []struct {
		name                string
		interval            time.Duration
		successes, failures int
		want                bool
	}{
		{"successes are many seconds apart", 500 * time.Millisecond, 1, 30, true},
		{"there has been no success for long", 500 * time.Millisecond, 1, 50, false},
		{"the first run was an outage", 2 * time.Second, 1, 1, false},
		{"the second run is far longer", time.Millisecond, 1, 150, false},
		{"some successes in a row", time.Millisecond, 40, 20, true},
		{"many successes in a row", time.Millisecond, 100, 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var r Record
			now := time.Hour
			add := func(n int, o model.Outcome) {
				for range n {
					now += tc.interval
					if o == model.Success {
						r.EndRun(now, now)
					}
					r.Add(now, o, 0)
				}
			}
			add(1, model.Success)
			add(20, model.Failure)
			add(tc.successes, model.Success)
			add(tc.failures, model.Failure)
			if got := r.ServesOthers(now); got != tc.want {
				t.Errorf("ServesOthers() = %v, want %v", got, tc.want)
			}
		})
	}
}

func TestRunOfFailuresThatIsTolerated(t *testing.T) {
	histories[int]{
		{"six times an earlier run", func(r *Record) { succeed(r, 0); fail(r, 10, 2); succeed(r, 20) }, 12},
		{"none without an earlier run", func(r *Record) { succeed(r, 0) }, 0},
		{"a request that was in flight ends no run", func(r *Record) { succeed(r, 0); fail(r, 10, 1); r.EndRun(at(5), at(20)) }, 0},
		{"one that began within the run does", func(r *Record) { succeed(r, 0); fail(r, 10, 1); fail(r, 20, 1); r.EndRun(at(15), at(20)) }, 12},
	}.check(t, func(r *Record) (n int) {
		for fail(r, 30, 1); r.ServesOthers(at(30)) && n < 100; n++ {
			fail(r, 30, 1)
		}
		return n
	})
}

func TestMayBeFull(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		latency                time.Duration
		rejected, inFlight, ms int
		want                   bool
	}{
		{"an attempt is in flight", 90 * time.Millisecond, 0, 1, 399, true},
		{"a success is overdue after four gaps", 90 * time.Millisecond, 0, 1, 400, false},
		{"or after 5 s", time.Minute, 0, 1, 5000, false},
		{"no sign of work", time.Second, 0, 0, 1, false},
		{"a success between the rejections", time.Second, 1, 0, 1, true},
	} {
		r := new(Record)
		r.AddLatency(tc.latency)
		succeed(r, 0)
		fail(r, 0, tc.rejected)
		succeed(r, 0)
		if got := r.MayBeFull(at(tc.ms), tc.inFlight); got != tc.want {
			t.Errorf("%s: MayBeFull = %v, want %v", tc.name, got, tc.want)
		}
	}
}
