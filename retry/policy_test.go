package retry_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// defaults is the zero Policy with its numbers given explicitly.
var defaults = retry.Policy{
	MaxAttempts: budget.DefaultMaxAttempts, BaseDelay: backoff.DefaultBaseDelay, MaxDelay: backoff.DefaultMaxDelay,
	MaxRetryAfter: backoff.DefaultMaxRetryAfter,
}

// TestPolicyText checks that a default and the same number given explicitly have the same
// text, and that functions do not appear in it.
func TestPolicyText(t *testing.T) {
	const numbers = "attempts 3 backoff 10ms to 2s timeout none hedge "
	given := func(h *retry.Hedge) retry.Policy {
		return retry.Policy{MaxAttempts: 3, BaseDelay: 10 * time.Millisecond, MaxDelay: 2 * time.Second, Hedge: h}
	}
	for _, c := range []struct {
		text   string
		policy []retry.Policy
	}{
		{defaults.String(), []retry.Policy{{}, {Budget: retry.NewBudget(retry.BudgetConfig{}), Retryable: func(error) bool { return false }}}},
		{"attempts 1 backoff 0s to 0s timeout 1s hedge never", []retry.Policy{
			{MaxAttempts: -1, BaseDelay: -1, AttemptTimeout: time.Second}, {MaxAttempts: 1, BaseDelay: -2, AttemptTimeout: time.Second},
		}},
		{numbers + "never", []retry.Policy{given(nil)}},
		{numbers + "after p95", []retry.Policy{given(&retry.Hedge{})}},
		{numbers + "after 30ms", []retry.Policy{given(&retry.Hedge{Delay: 30 * time.Millisecond})}},
	} {
		for _, p := range c.policy {
			if got := p.String(); got != c.text {
				t.Errorf("%q, want %q", got, c.text)
			}
		}
	}
}

// TestPolicyValues checks that exactly the settings that affect a call are reported to the cluster.
func TestPolicyValues(t *testing.T) {
	tell := func(p retry.Policy) string { return string(call.PolicyValues(&p, nil)) }
	plain := tell(retry.Policy{})
	for _, p := range []retry.Policy{defaults, {Budget: retry.NewBudget(retry.BudgetConfig{}), Retryable: func(error) bool { return false }}} {
		if tell(p) != plain {
			t.Errorf("%v tells something else than the zero Policy", p)
		}
	}
	told := map[string]retry.Policy{plain: {}}
	for _, p := range []retry.Policy{
		{MaxAttempts: -1}, {BaseDelay: -1}, {BaseDelay: defaults.BaseDelay + 1}, {MaxDelay: defaults.MaxDelay + 1},
		{MaxRetryAfter: defaults.MaxRetryAfter + 1}, {MaxRetryAfter: -1},
		{AttemptTimeout: time.Second}, {Hedge: &retry.Hedge{}}, {Hedge: &retry.Hedge{Delay: time.Second}},
	} {
		if other, known := told[tell(p)]; known {
			t.Errorf("%v tells the same as %v", p, other)
		}
		told[tell(p)] = p
	}
}

func TestBudgetReportsItsPolicy(t *testing.T) {
	tell := func(c retry.BudgetConfig) uint32 {
		s := upstream.NewService("svc")
		c.Service, c.Cluster = "svc", clustertest.Of(s)
		retry.NewBudget(c)
		return s.Policy().Hash()
	}
	plain := tell(retry.BudgetConfig{})
	if plain == 0 || plain != tell(retry.BudgetConfig{Ratio: budget.DefaultRatio, Stipend: budget.DefaultBaseRate, Hooks: retry.BudgetHooks{Made: func(string, *retry.Budget) {}}}) {
		t.Error("defaults tell something else than the same numbers")
	}
	// If this fails, you have changed what every running member reports. Members of the last
	// release and of this one will then find that their policies differ.
	if got, want := tell(retry.BudgetConfig{Ratio: .1, Stipend: 10}), uint32(0xfc7d6e1f); got != want {
		t.Errorf("the policy is %#x, want %#x", got, want)
	}
	if off := (retry.BudgetConfig{Ratio: -1, Burst: -1, Stipend: -1}); tell(off) != tell(retry.BudgetConfig{Ratio: -.5, Burst: -3, Stipend: -2}) {
		t.Error("two budgets that are off tell different things")
	}
	for _, c := range []retry.BudgetConfig{{Ratio: 2 * budget.DefaultRatio}, {Burst: 1}, {Stipend: -1}, {MaxMembers: 9}} {
		if tell(c) == plain {
			t.Errorf("ratio %v, burst %v, stipend %v, members %d tell nothing", c.Ratio, c.Burst, c.Stipend, c.MaxMembers)
		}
	}
}
