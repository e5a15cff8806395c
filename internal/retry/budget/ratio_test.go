package budget_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestEarnedTokens checks what a first attempt and a success earn, with and without a cluster: as
// much as Ratio reports, nothing beyond the limits that a user has set, and nothing while retries
// are off.
func TestEarnedTokens(t *testing.T) {
	for _, tt := range []struct {
		name    string
		rules   budget.Rules
		first   float64
		success float64 // in a cluster; a standalone process earns nothing
	}{
		{"as it comes", budget.Rules{}, budget.DefaultRatio, budget.SuccessCredit},
		{"a ratio", budget.Rules{Ratio: .2}, .2, 0},
		{"no ratio", budget.Rules{Ratio: -1}, 0, 0},
		{"at most so many members", budget.Rules{MaxMembers: 10}, budget.DefaultRatio, budget.SuccessCredit},
		{"a burst", budget.Rules{Burst: 50}, budget.DefaultRatio, budget.SuccessCredit},
		{"a bound of its own", budget.Rules{MaxRatio: .5}, budget.DefaultRatio, .4},
		{"a ratio and a bound", budget.Rules{Ratio: .2, MaxRatio: .5}, .2, .3},
		{"a bound below the ratio", budget.Rules{Ratio: .5, MaxRatio: .2}, .5, 0},
		{"nothing beyond the ratio", budget.Rules{MaxRatio: -1}, budget.DefaultRatio, 0},
	} {
		earned := func(a *budget.Budget, by func()) float64 {
			for range 100 { // make space in the bucket
				a.NestedFirstAttempt(0, inspect.RetryAll)
			}
			before := a.Totals().Earned
			by()
			return (a.Totals().Earned - before).Float()
		}
		s := upstream.NewService("svc")
		for where, a := range map[string]*budget.Budget{"alone": budget.New(0, tt.rules, nil), "in a cluster": budget.New(0, tt.rules, s)} {
			if got := earned(a, func() { a.FirstAttempt(0, inspect.RetryAll) }); !near(got, tt.first) || got != a.Ratio().Float() {
				t.Errorf("%s, %s: a first try is said to earn %v and earns %v, want %v", tt.name, where, a.Ratio().Float(), got, tt.first)
			}
			want := tt.success
			if where == "alone" {
				want = 0
			}
			if got := earned(a, func() { a.Success(false) }); !near(got, want) {
				t.Errorf("%s, %s: a success earns %v, want %v", tt.name, where, got, want)
			}
		}
		a := budget.New(0, tt.rules, s)
		s.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, RetriesOff: &inspect.Override{Kind: inspect.RetriesOff}})
		if got := a.Ratio(); got != 0 {
			t.Errorf("%s: %v is earned while an operator has turned retries off", tt.name, got.Float())
		}
	}
}
