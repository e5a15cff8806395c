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
