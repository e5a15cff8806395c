package gossip

import (
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
)

func TestDecisionsAndBudgetsOfAllServices(t *testing.T) {
	m := join(t, Config{Cluster: "shop"})
	if m.Name() != "shop" || m.Decisions(10) != nil || m.Budgets() != nil {
		t.Errorf("at first: %q, %v, %v", m.Name(), m.Decisions(10), m.Budgets())
	}
	a, b := board.Resolve(m, "a"), board.Resolve(m, "b")
	for i := range 4 {
		s := a
		if i%2 == 1 {
			s = b
		}
		s.Log().Add(facts.Decision{Endpoint: fmt.Sprint(i)})
	}
	var got string
	for _, d := range m.Decisions(3) {
		got += d.Service + d.Endpoint + " "
	}
	if got != "b3 b1 a2 " { // all happened at the same instant; the decisions of one service must stay in order
		t.Errorf("decisions %q", got)
	}
	if n := len(m.Decisions(100)); n != 4 {
		t.Errorf("%d decisions, want 4", n)
	}
	if n := len(m.Decisions(-1)); n != 0 {
		t.Errorf("%d decisions where none are wanted", n)
	}

	b.TellBudget(joint.ValuesOf("budget"), func() joint.BudgetStats { return joint.BudgetStats{Tokens: 1.5} })
	b.TellBudget(joint.ValuesOf("budget"), func() joint.BudgetStats { return joint.BudgetStats{Tokens: 2} })
	ep := b.Endpoint("x")
	ep.Publish(facts.Advice{Phi: facts.PhiFull, Mode: joint.RetryNone, Source: facts.SourceCluster})
	if got := m.Budgets(); len(got) != 1 || got[0] != (Budget{Service: "b", BudgetStats: joint.BudgetStats{Tokens: 1.5}, Burns: 1}) {
		t.Errorf("budgets %+v", got)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if m.Name() != "shop" || m.Decisions(10) != nil || m.Budgets() != nil {
		t.Error("a closed cluster decides something")
	}
	var none *Cluster
	if none.Name() != "" || none.Decisions(10) != nil || none.Budgets() != nil {
		t.Error("no cluster decides something")
	}
}
