package gossip

import (
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestDecisionsAndBudgetsOfAllServices(t *testing.T) {
	m := join(t, Config{Cluster: "shop"})
	if m.Name() != "shop" || diagnostics.Of(m).Decisions(10) != nil || diagnostics.Of(m).Budgets() != nil {
		t.Errorf("at first: %q, %v, %v", m.Name(), diagnostics.Of(m).Decisions(10), diagnostics.Of(m).Budgets())
	}
	a, b := upstream.Resolve(m, "a"), upstream.Resolve(m, "b")
	for i := range 4 {
		s := a
		if i%2 == 1 {
			s = b
		}
		s.Log().Add(model.Decision{Endpoint: fmt.Sprint(i)})
	}
	var got string
	for _, d := range diagnostics.Of(m).Decisions(3) {
		got += d.Service + d.Endpoint + " "
	}
	if got != "b3 b1 a2 " { // all happened at the same instant; the decisions of one service must stay in order
		t.Errorf("decisions %q", got)
	}
	if n := len(diagnostics.Of(m).Decisions(100)); n != 4 {
		t.Errorf("%d decisions, want 4", n)
	}
	if n := len(diagnostics.Of(m).Decisions(-1)); n != 0 {
		t.Errorf("%d decisions where none are wanted", n)
	}

	b.RegisterBudget(func() inspect.BudgetStats { return inspect.BudgetStats{Tokens: 1.5} })
	b.RegisterBudget(func() inspect.BudgetStats { return inspect.BudgetStats{Tokens: 2} })
	ep := b.Endpoint("x")
	ep.Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	if got := diagnostics.Of(m).Budgets(); len(got) != 1 || got[0] != (diagnostics.Budget{Service: "b", BudgetStats: inspect.BudgetStats{Tokens: 1.5}, Burns: 1}) {
		t.Errorf("budgets %+v", got)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if m.Name() != "shop" || diagnostics.Of(m).Decisions(10) != nil || diagnostics.Of(m).Budgets() != nil {
		t.Error("a closed cluster decides something")
	}
	var none *Cluster
	if none.Name() != "" || diagnostics.Of(none).Decisions(10) != nil || diagnostics.Of(none).Budgets() != nil {
		t.Error("no cluster decides something")
	}
}
