package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

func TestHasLongTail(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		slowFrom, median, timeout time.Duration
		want                      bool
	}{
		"the endpoint has become slow":        {700 * ms, 600 * ms, time.Second, true},
		"it has a queue":                      {200 * ms, 600 * ms, time.Second, false},
		"a few slow requests raise the mean":  {700 * ms, 120 * ms, time.Second, false},
		"most requests have a longer timeout": {2000 * ms, 2000 * ms, time.Second, false},
		"there is no timeout":                 {700 * ms, 600 * ms, 0, false},
	} {
		f := evidence.Facts{Advice: &model.Advice{SlowFrom: tc.slowFrom}}
		f.Latency = tc.median
		if got := hasLongTail(&f, tc.timeout); got != tc.want {
			t.Errorf("%s: hasLongTail = %v, want %v", name, got, tc.want)
		}
	}
}

func TestSlowdownShowsALongTailWithoutACluster(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		baseline, timeout time.Duration
		slowedDown, want  bool
	}{
		"the endpoint has become slow": {600 * ms, time.Second, true, true},
		"it was always slow":           {600 * ms, time.Second, false, false},
		"it is still fast":             {100 * ms, time.Second, true, false},
		"there is no timeout":          {600 * ms, 0, true, false},
	} {
		f := evidence.Facts{Advice: &model.Advice{}}
		f.Limiter.Baseline = tc.baseline
		f.Limiter.SlowedDown = tc.slowedDown
		if got := hasLongTail(&f, tc.timeout); got != tc.want {
			t.Errorf("%s: hasLongTail = %v, want %v", name, got, tc.want)
		}
	}
}
