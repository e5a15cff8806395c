package retry_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/retry"
)

// TestOrdersMintNothing checks that operators' orders, however often they change, never
// allow more retries than first attempts have earned (guarantee G1).
func TestOrdersMintNothing(t *testing.T) {
	kinds := []facts.OverrideKind{0, facts.Freeze, facts.ForceClosed, facts.ForceOpen, facts.RetriesOff, facts.Drain, facts.Prefer}
	rapid.Check(t, func(t *rapid.T) {
		const ratio, most, debt = .5, 2, 1
		cl := newCluster()
		e := cl.Service.Endpoint("a")
		p := retry.Policy{MaxAttempts: 4, BaseDelay: -1, Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Ratio: ratio, Burst: most})}
		attempts, calls := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if kind := rapid.SampledFrom(kinds).Draw(t, "order"); rapid.Bool().Draw(t, "changes") {
				a := facts.Advice{Phi: facts.Phi(rapid.Uint16Min(1).Draw(t, "phi")), Mode: joint.Mode(rapid.IntRange(0, 2).Draw(t, "mode")), Source: facts.SourceCluster}
				var o facts.Orders
				switch x := (&facts.Override{Kind: kind}); kind {
				case 0:
				case facts.RetriesOff:
					o.Retries = x
				case facts.Drain, facts.Prefer:
					o.Routing = x
				default:
					o.Admission = x
				}
				e.Publish(o.Apply(a, facts.Advice{Phi: facts.PhiFull}, clock.Now()))
			}
			calls++
			_ = retry.Do(t.Context(), p, func(context.Context) error { attempts++; return errDown })
		}
		if retries := attempts - calls; float64(retries) > ratio*float64(calls)+most+debt {
			t.Fatalf("%d retries of %d first tries", retries, calls)
		}
	})
}
