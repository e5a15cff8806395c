package call

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

func TestCachedLimitsFollowTheirInputs(t *testing.T) {
	b := &Budget{Budget: budget.New(now, budget.Rules{}, coord.Resolve(nil, "svc"))}
	policy := &Policy{Budget: b}
	terms := attempts.Of(t.Context())
	var cache LimitsCache
	check := func(after string) {
		t.Helper()
		var got, want Loop
		cache.Start(&got, policy, terms)
		want.Start(policy, terms)
		if got.Limits != want.Limits || got.Policy != policy || got.Terms != terms {
			t.Errorf("after %s the limits are %+v, want %+v", after, got.Limits, want.Limits)
		}
	}
	check("the start")
	check("no change")
	b.SetRules(now, budget.Rules{PerSecond: 5})
	check("new rules")
	policy = &Policy{Budget: b, Settings: Settings{MaxAttempts: 7}}
	check("a new policy")
	terms = &attempts.Terms{CallOptions: &attempts.CallOptions{FailFast: true}}
	check("an option")
}
