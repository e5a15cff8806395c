package upstream

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

func serviceWithBudget() (*Service, *budget.Budget) {
	s := NewService("svc")
	return s, budget.New(clock.Now(), budget.Rules{}, s)
}

func TestBudgetHooksFollowTheOldestOwner(t *testing.T) {
	s, b := serviceWithBudget()
	var groups []*Owner
	called := -1
	for i := range 3 {
		groups = append(groups, s.AddGroup(false))
		groups[i].ShareBudget(b, budget.Rules{}, &budget.Hooks{Burned: func(budget.Tokens) { called = i }})
	}
	groups[0].Close()
	s.Endpoint("a").Publish(model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	b.Tokens(clock.Now())
	if called != 1 {
		t.Errorf("the hook of group %d was called, want 1", called)
	}
}

// Owners that come and go at the same time leave nothing behind, also if they wait for slots.
func TestConcurrentOwners(t *testing.T) {
	s, b := serviceWithBudget()
	s.ShareBudget(b, budget.Rules{Burst: 3}, nil)
	want := s.Policy().Hashes()
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			o := s.AddGroup(true)
			defer o.Close()
			o.ShareBudget(b, budget.Rules{}, nil)
			o.ReconfigureBudget(budget.Rules{Burst: 9})
			s.ShareBudget(b, budget.Rules{Burst: 7}, nil)
			var closers []func()
			for j := range model.MaxEndpoints + 10 {
				e, done := s.HoldOrWaitlist(fmt.Sprint(10*i + j))
				u := e.Join(nil)
				u.Configure(BreakerSettings{Policy: coord.ValuesOf("breaker")})
				closers = append(closers, u.Leave, done)
			}
			for _, f := range closers {
				f()
				s.FillSlots(clock.Now())
			}
		})
	}
	wg.Wait()
	if got := s.Policy().Hashes(); got != want || b.Rules().Burst != 3 {
		t.Errorf("the policy is %+v with the rules %+v, want %+v", got, b.Rules(), want)
	}
	if s.InShadow() != 0 || s.calls.exact.Load() {
		t.Error("the service still acts as if it had a group")
	}
	if n := len(slices.Collect(s.owners.All())); n != 1 {
		t.Errorf("%d owners are kept, want 1", n)
	}
}
