package retry_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/retry"
)

// TestOverridesCreateNoTokens checks that operators' overrides, however often they change, never
// allow more retries than first attempts have earned (guarantee G1).
func TestOverridesCreateNoTokens(t *testing.T) {
	kinds := []inspect.OverrideKind{0, inspect.Freeze, inspect.ForceClosed, inspect.ForceOpen, inspect.RetriesOff, inspect.Drain, inspect.Prefer}
	property.Check(t, func(t *rapid.T) {
		const ratio, most, debt = .5, 2, 1
		cl := newCluster()
		e := cl.Service.Endpoint("a")
		p := retry.Policy{MaxAttempts: 4, BaseDelay: -1, Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Ratio: ratio, Burst: most})}
		attempts, calls := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if kind := rapid.SampledFrom(kinds).Draw(t, "order"); rapid.Bool().Draw(t, "changes") {
				a := model.Advice{AdmitRatio: model.Ratio(rapid.Uint16Min(1).Draw(t, "phi")), Mode: inspect.RetryMode(rapid.IntRange(0, 2).Draw(t, "mode")), Source: inspect.SourceCluster}
				var o model.Overrides
				switch x := (&inspect.Override{Kind: kind}); kind {
				case 0:
				case inspect.RetriesOff:
					o.Retries = x
				case inspect.Drain, inspect.Prefer:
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
