package failover_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

var ownerTimeouts = []time.Duration{0, time.Second, time.Minute}

// settingsOwner is a group with a route, a breaker or a budget.
type settingsOwner struct {
	kind   string
	config failover.Config
	group  *failover.Group
	close  func() // nil for a budget

	inherits bool // it has left its Budget unset, and has not decided yet
}

// drawChangeable draws the settings that Reconfigure can change.
func (o *settingsOwner) drawChangeable(t *rapid.T) {
	c := &o.config
	c.Retry.MaxAttempts = rapid.IntRange(0, 2).Draw(t, "attempts")
	c.Breaker.AttemptTimeout = rapid.SampledFrom(ownerTimeouts).Draw(t, "timeout")
	c.Breaker.ConsecutiveFailures = rapid.IntRange(0, 2).Draw(t, "failures")
	if o.sharesBudget() {
		c.Budget = rapid.SampledFrom([]retry.BudgetConfig{{}, {Ratio: 0.01, Stipend: -1}, {Burst: 50}, {PerSecond: 5}}).Draw(t, "budget")
	}
}

func (o *settingsOwner) sharesBudget() bool {
	return o.kind != "breaker" && o.config.Retry.Budget == nil
}

// openIn returns a copy of o that is open in a process.
func (o settingsOwner) openIn(t *rapid.T, process services) *settingsOwner {
	o.config.Cluster = process
	switch o.kind {
	case "group":
		g, err := failover.New("svc", o.config)
		if err != nil {
			t.Fatal(err)
		}
		g.Route("reports")
		o.group = g
		o.close = func() { _ = g.Close() }
	case "breaker":
		c := o.config.Breaker
		c.Service, c.Cluster = "svc", process
		o.close = breaker.New(o.config.Endpoints[0].Name, c).Close
	case "budget":
		c := o.config.Budget
		c.Service, c.Cluster = "svc", process
		retry.NewBudget(c)
	}
	return &o
}

// effectiveSettings are the settings that the owners of a service share.
type effectiveSettings struct {
	shadow bool
	policy coord.PolicyHashes
	rules  budget.Rules
	warns  [3]bool // for each of ownerTimeouts
}

func effectiveSettingsOf(s *upstream.Service) effectiveSettings {
	e := effectiveSettings{policy: s.Policy().Hashes()}
	if e.policy.All != 0 { // Without an owner, shadow mode stays as it is for the running calls.
		e.shadow = s.InShadow() != 0
	}
	if e.policy.Budget != 0 {
		e.rules = *s.Bucket().Rules()
	}
	for i, timeout := range ownerTimeouts[1:] {
		for range quantile.Warmup {
			s.Timing().Add(timeout, time.Millisecond, time.Millisecond)
		}
		e.warns[i+1] = s.Timing().Mismatch().Timeout != 0
	}
	return e
}

// After any sequence of New, Reconfigure and Close, the shared settings equal those of a fresh
// process that has only the open owners. The budget has two exceptions: Reconfigure takes precedence
// over age, and an unset budget is inherited. No step creates tokens.
func TestSharedSettingsMatchAFreshProcess(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var (
			process = services{}
			open    []*settingsOwner // the oldest first
			sharers []*settingsOwner // of the budget, in the order of precedence
			inForce retry.BudgetConfig
			tokens  = 1e9
		)
		without := func(list []*settingsOwner, o *settingsOwner) []*settingsOwner {
			return slices.DeleteFunc(list, func(other *settingsOwner) bool { return other == o })
		}
		pick := func(t *rapid.T) *settingsOwner {
			if len(open) == 0 {
				t.Skip("nothing is open")
			}
			return open[rapid.IntRange(0, len(open)-1).Draw(t, "owner")]
		}
		t.Repeat(map[string]func(*rapid.T){
			"New": func(t *rapid.T) {
				o := &settingsOwner{kind: rapid.SampledFrom([]string{"group", "group", "group", "breaker", "budget"}).Draw(t, "kind")}
				o.config.Endpoints = []failover.Endpoint{{Name: rapid.StringMatching("[ab]").Draw(t, "endpoint")}}
				o.config.Shadow = rapid.Bool().Draw(t, "shadow")
				if o.kind == "group" && rapid.IntRange(0, 3).Draw(t, "private budget") == 3 {
					o.config.Retry.Budget = retry.NewBudget(retry.BudgetConfig{})
				}
				o.drawChangeable(t)
				b := o.config.Budget
				o.inherits = b.Ratio+b.Burst+b.PerSecond == 0
				o = o.openIn(t, process)
				open = append(open, o)
				if o.sharesBudget() {
					sharers = append(sharers, o)
				}
			},
			"Reconfigure": func(t *rapid.T) {
				o := pick(t)
				if o.group == nil {
					t.Skip("it is no group")
				}
				o.drawChangeable(t)
				o.inherits = false
				if err := o.group.Reconfigure(o.config); err != nil {
					t.Fatal(err)
				}
				if o.sharesBudget() {
					sharers = slices.Insert(without(sharers, o), 0, o)
				}
			},
			"Close": func(t *rapid.T) {
				o := pick(t)
				if o.close == nil {
					t.Skip("it cannot be closed")
				}
				o.close()
				o.close()
				open, sharers = without(open, o), without(sharers, o)
			},
			"": func(t *rapid.T) {
				if len(sharers) > 0 {
					first := sharers[0]
					if first.inherits {
						first.config.Budget, first.inherits = inForce, false
					}
					inForce = first.config.Budget
				}
				fresh := services{}
				for _, o := range open {
					again := *o
					if o.sharesBudget() {
						again.config.Budget = inForce
					}
					again.openIn(t, fresh)
				}
				for _, name := range []string{"svc", "svc/reports"} {
					got, want := effectiveSettingsOf(upstream.Resolve(process, name)), effectiveSettingsOf(upstream.Resolve(fresh, name))
					if got != want {
						t.Fatalf("%s has %+v, but in a fresh process %+v", name, got, want)
					}
				}
				if stats, ok := upstream.Resolve(process, "svc").Budget(); ok {
					if stats.Tokens > tokens {
						t.Fatalf("the tokens have grown from %v to %v", tokens, stats.Tokens)
					}
					tokens = stats.Tokens
				}
			},
		})
	})
}
