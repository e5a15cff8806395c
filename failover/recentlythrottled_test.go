package failover_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestRecentlyThrottledPods checks that a pod which the cluster has recently throttled takes
// neither its sibling's calls nor retries, and that the error gives the evidence.
func TestRecentlyThrottledPods(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b")
		c.Endpoints[1].Priority, c.Endpoints[1].Zone = c.Endpoints[0].Priority, c.Endpoints[0].Zone
		g := grouptest.New(t, c)
		held := model.Advice{
			AdmitRatio: 1, Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3, AsOf: clock.Now(),
			Evidence: inspect.Evidence{Aggregator: "steward", Outcomes: 10},
		}
		well, shaky := model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}, model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyThrottled: &held}
		refused := func() (n int) {
			for range 100 {
				if _, err := call(t, g); errors.Is(err, breaker.ErrOpen) {
					n++
				}
			}
			return n
		}
		grouptest.Advise(s, "a", held)
		if grouptest.Advise(s, "b", well); refused() > 0 {
			t.Error("calls are refused though a sibling is well")
		}
		if grouptest.Advise(s, "b", shaky); refused() == 0 {
			t.Error("a shaky sibling takes all calls")
		}

		grouptest.Advise(s, "a", shaky)
		went, err := call(t, g, "a", "b")
		var open *breaker.OpenError
		if len(went) != 1 || !errors.As(err, &open) || !open.Retry || open.Source != inspect.SourceCluster || open.Evidence.Aggregator != "steward" {
			t.Errorf("a call that fails went to %q: %v", went, err)
		}
		grouptest.Advise(s, "a", well)
		grouptest.Advise(s, "b", well)
		if went, _ := call(t, g, "a", "b"); !slices.Contains(went, "a") || !slices.Contains(went, "b") {
			t.Errorf("afterwards it went to %q", went)
		}
	})
}
