package budget_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	. "github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestEarnedTokens checks what a first attempt and a success earn, with and without a cluster: as
// much as Ratio reports, nothing beyond the limits that a user has set, and nothing while retries
// are off.
func TestEarnedTokens(t *testing.T) {
	for _, tt := range []struct {
		name    string
		rules   Rules
		first   float64
		success float64 // in a cluster; a standalone process earns nothing
	}{
		{"as it comes", Rules{}, DefaultRatio, SuccessCredit},
		{"a ratio", Rules{Ratio: .2}, .2, 0},
		{"no ratio", Rules{Ratio: -1}, 0, 0},
		{"at most so many members", Rules{MaxMembers: 10}, DefaultRatio, SuccessCredit},
		{"a burst", Rules{Burst: 50}, DefaultRatio, SuccessCredit},
		{"a bound of its own", Rules{MaxRatio: .5}, DefaultRatio, .4},
		{"a ratio and a bound", Rules{Ratio: .2, MaxRatio: .5}, .2, .3},
		{"a bound below the ratio", Rules{Ratio: .5, MaxRatio: .2}, .5, 0},
		{"nothing beyond the ratio", Rules{MaxRatio: -1}, DefaultRatio, 0},
	} {
		earned := func(a *Budget, by func()) float64 {
			for range 100 { // make space in the bucket
				a.NestedFirstAttempt(0, coord.RetryAll)
			}
			before := a.Totals().Earned
			by()
			return (a.Totals().Earned - before).Float()
		}
		s := upstream.NewService("svc")
		for where, a := range map[string]*Budget{"alone": New(0, tt.rules, nil), "in a cluster": New(0, tt.rules, s)} {
			if got := earned(a, func() { a.FirstAttempt(0, coord.RetryAll) }); !near(got, tt.first) || got != a.Ratio().Float() {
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
		a := New(0, tt.rules, s)
		s.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, RetriesOff: &model.Override{Kind: model.RetriesOff}})
		if got := a.Ratio(); got != 0 {
			t.Errorf("%s: %v is earned while an operator has turned retries off", tt.name, got.Float())
		}
	}
}
