package retry_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/retry"
)

// TestOverridesCreateNoTokens checks that operators' overrides, however often they change, never
// allow more retries than first attempts have earned (guarantee G1).
func TestOverridesCreateNoTokens(t *testing.T) {
	kinds := []model.OverrideKind{0, model.Freeze, model.ForceClosed, model.ForceOpen, model.RetriesOff, model.Drain, model.Prefer}
	property.Check(t, func(t *rapid.T) {
		const ratio, most, debt = .5, 2, 1
		cl := newCluster()
		e := cl.Service.Endpoint("a")
		p := retry.Policy{MaxAttempts: 4, BaseDelay: -1, Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Ratio: ratio, Burst: most})}
		attempts, calls := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if kind := rapid.SampledFrom(kinds).Draw(t, "order"); rapid.Bool().Draw(t, "changes") {
				a := model.Advice{AdmitRatio: model.Ratio(rapid.Uint16Min(1).Draw(t, "phi")), Mode: coord.Mode(rapid.IntRange(0, 2).Draw(t, "mode")), Source: model.SourceCluster}
				var o model.Overrides
				switch x := (&model.Override{Kind: kind}); kind {
				case 0:
				case model.RetriesOff:
					o.Retries = x
				case model.Drain, model.Prefer:
					o.Routing = x
				default:
					o.Admission = x
				}
				e.Publish(o.Apply(a, model.Advice{AdmitRatio: model.AdmitAll}, clock.Now()))
			}
			calls++
			_ = retry.Do(t.Context(), p, func(context.Context) error { attempts++; return errDown })
		}
		if retries := attempts - calls; float64(retries) > ratio*float64(calls)+most+debt {
			t.Fatalf("%d retries of %d first tries", retries, calls)
		}
	})
}
