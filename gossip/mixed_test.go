package gossip

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestTwoEnvironments checks that staging and production are distinguished if they share a cluster:
// a stall in staging throttles nothing in production, and both report the misconfiguration.
func TestTwoEnvironments(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const n, production = 7, 4
		f := launch(t, n, 3)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		var eps []*upstream.Endpoint
		for i, m := range f.members {
			ep := upstream.Resolve(m, "payments").Endpoint("eu")
			ep.Join(nil).Locate(model.Place{Target: map[bool]uint16{true: 1, false: 2}[i < production]})
			eps = append(eps, ep)
		}
		load := func(staging bool) {
			for i, ep := range eps {
				call(ep, i < production || staging)
			}
		}
		f.until(t, "a warning everywhere", 30*time.Second, func() bool {
			load(true)
			for _, m := range f.members {
				h := diagnostics.Of(m).Health()
				if len(h.MixedEndpoints) != 1 || h.MixedEndpoints[0] != "payments/eu" || !strings.Contains(h.Reason, "two environments") {
					return false
				}
			}
			return true
		})
		for start := time.Now(); time.Since(start) < 10*time.Second; time.Sleep(tick / 5) {
			load(false)
			for i, ep := range eps[:production] {
				if a := ep.Advice(); a.InForce() {
					t.Fatalf("staging stalls, and production's member %d is dimmed: %+v", i, a)
				}
			}
		}
		if h := diagnostics.Of(f.members[0]).Health(); h.Mode != ModeCoordinated {
			t.Errorf("production is %v: %s", h.Mode, h.Reason)
		}
	})
}
