package member

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestOutageIsInferredFromEarlierReleases(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*CompactVerdict)
		down   bool
	}{
		"probes in a quiet fleet":          {func(*CompactVerdict) {}, true},
		"a release without timeout counts": {func(r *CompactVerdict) { r.Silent, r.CallerTimeout = 0, 0 }, true},
		"fast failures in a later release": {func(r *CompactVerdict) { r.Silent = 0 }, false},
		"more than probes are admitted":    {func(r *CompactVerdict) { r.Demand *= 10 }, false},
		"some attempts succeed":            {func(r *CompactVerdict) { r.Outcomes *= 2 }, false},
		"this release has found no outage": {func(r *CompactVerdict) { r.Outage.ProbeChance = model.AdmitAll }, false},
	} {
		r := CompactVerdict{
			State: wire.Throttled, Phi: model.RatioOf(0.1), Demand: 30_000, Reporters: 6,
			Outcomes: 20, Failures: 20, Silent: 20, CallerTimeout: time.Second,
		}
		tc.change(&r)
		if got := r.outage().Down(); got != tc.down {
			t.Errorf("%s: the breaker is open: %v, want %v", name, got, tc.down)
		}
	}
}
