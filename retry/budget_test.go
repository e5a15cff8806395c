package retry_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

func newCluster() clustertest.Cluster { return clustertest.Of(upstream.NewService("svc")) }

// spend makes n calls whose attempts all fail, and returns how many retries they made.
func spend(t *testing.T, b *retry.Budget, n int) (retries int) {
	t.Helper()
	p := retry.Policy{MaxAttempts: 2, BaseDelay: -1, Budget: b}
	for range n {
		attempts := 0
		_ = retry.Do(t.Context(), p, func(context.Context) error { attempts++; return errDown })
		retries += attempts - 1
	}
	return retries
}

func near(a, b float64) bool { return math.Abs(a-b) < 1e-4 }

// TestBurst checks how the burst depends on the cluster. The rules themselves are tested in
// internal/retry/budget.
func TestBurst(t *testing.T) {
	const alone, company = budget.DefaultBurst, budget.CreditBurst // in a cluster successes pay for retries
	for _, tc := range []struct {
		name   string
		config retry.BudgetConfig
		start  float64
		full   float64 // after a hundred successful calls
	}{
		{"alone", retry.BudgetConfig{}, alone, alone},
		{"alone, named", retry.BudgetConfig{Service: "svc"}, alone, alone},
		{"nil pointer", retry.BudgetConfig{Service: "svc", Cluster: (*clustertest.Cluster)(nil)}, alone, alone},
		{"closed cluster", retry.BudgetConfig{Service: "svc", Cluster: clustertest.Cluster{}}, alone, alone},
		{"cluster", retry.BudgetConfig{Service: "svc", Cluster: newCluster()}, company, company},
		{"given", retry.BudgetConfig{Burst: 3}, 3, 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := retry.NewBudget(tc.config)
			if got := b.Tokens(); !near(got, tc.start) {
				t.Errorf("starts with %v, want %v", got, tc.start)
			}
			for range 100 {
				_ = retry.Do(t.Context(), retry.Policy{Budget: b}, func(context.Context) error { return nil })
			}
			if got := b.Tokens(); !near(got, tc.full) {
				t.Errorf("is full with %v, want %v", got, tc.full)
			}
		})
	}
}

func TestRatio(t *testing.T) {
	const all = budget.DefaultBurst + 1000*budget.DefaultRatio // tokens for 1000 calls
	b := retry.NewBudget(retry.BudgetConfig{})
	if got := float64(spend(t, b, 1000)); got < all-10 || got > all+1 {
		t.Errorf("1000 failing calls made %v retries, want %v to %v", got, all-10, all+1)
	}
	if got := b.Stats().Spent; got < all-10 || got > all+1 {
		t.Errorf("%v spent", got)
	}
	none := retry.NewBudget(retry.BudgetConfig{Ratio: -1, Burst: 4})
	if got := spend(t, none, 100); got != 4 {
		t.Errorf("with nothing earned, 100 failing calls made %d retries, want 4", got)
	}
}

func TestNilBudgetNeverRefuses(t *testing.T) {
	var b *retry.Budget
	if got := spend(t, b, 50); got != 50 {
		t.Errorf("50 failing calls made %d retries", got)
	}
	if !math.IsInf(b.Tokens(), 1) || b.Stats() != (inspect.BudgetStats{}) || b.Service() != "" || b.Latency() != 0 {
		t.Error("a nil budget has something")
	}
}

func TestBudgetIsSharedPerServiceAndCluster(t *testing.T) {
	c := newCluster()
	one := retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: c, Burst: 3})
	two := retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: c, Burst: 7})
	if one != two || two.Tokens() != 3 || two.Service() != "svc" {
		t.Error("two budgets of one service are not one")
	}
	if retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: newCluster()}) == one {
		t.Error("two clusters share a budget")
	}
	if retry.NewBudget(retry.BudgetConfig{Service: "svc"}) == retry.NewBudget(retry.BudgetConfig{Service: "svc"}) {
		t.Error("two local budgets are one")
	}
}

// TestRefusalsAreFreeAndEarnNothing checks that a refused attempt, which was never sent,
// neither costs a token nor earns one.
func TestRefusalsAreFreeAndEarnNothing(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Ratio: 1, Burst: 5})
		p := retry.Policy{Budget: b, BaseDelay: -1}
		spend(t, b, 1) // 5 + 1, cut to 5, - 1
		_ = retry.Do(t.Context(), p, func(context.Context) error { return refusal{} })
		if got := b.Tokens(); got != 4 {
			t.Errorf("after a refused first try there are %v tokens, want 4", got)
		}
		n := 0
		_ = retry.Do(t.Context(), p, func(context.Context) error {
			if n++; n == 2 {
				return refusal{}
			}
			return errDown
		})
		if got := b.Tokens(); n != 2 || got != 5 || b.Stats().Spent != 1 { // 4 + 1 - 1 + 1
			t.Errorf("after a refused retry there are %v tokens and %v spent, want 5 and 1", got, b.Stats().Spent)
		}
	})
}

func TestTokenComesBackWhenTheWaitIsCancelled(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Ratio: -1, Burst: 2})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, func() {
			if got := b.Tokens(); got != 1 {
				t.Errorf("during the wait there are %v tokens, want 1", got)
			}
			cancel()
		})
		err := retry.Do(ctx, retry.Policy{Budget: b, MaxRetryAfter: time.Minute}, func(context.Context) error { return retry.After(errDown, 5*time.Second) })
		if !errors.Is(err, context.Canceled) || b.Tokens() != 2 || b.Stats().Spent != 0 {
			t.Errorf("%v; %v tokens, %v spent", err, b.Tokens(), b.Stats().Spent)
		}
	})
}

func TestBaseRate(t *testing.T) {
	for _, tc := range []struct {
		name    string
		config  retry.BudgetConfig
		cluster bool
		want    float64 // tokens a second
	}{
		{name: "alone", want: 0},
		{name: "alone, strict", config: retry.BudgetConfig{MaxMembers: 20}, want: budget.DefaultBaseRate / 20.},
		{name: "share", cluster: true, want: budget.DefaultBaseRate / 40.},
		{name: "strict", cluster: true, config: retry.BudgetConfig{MaxMembers: 100, Stipend: 50}, want: .5},
		{name: "none", cluster: true, config: retry.BudgetConfig{Stipend: -1}, want: 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := tc.config
				c.Ratio, c.Burst = -1, 100
				if tc.cluster {
					cl := newCluster()
					c.Service, c.Cluster = "svc", cl
					cl.Service.SetLoad(clock.Now(), 100, 40)
				}
				b := retry.NewBudget(c)
				if got := spend(t, b, 200); got != 100 {
					t.Fatalf("the burst gave %d retries", got)
				}
				time.Sleep(6 * time.Second) // a new member earns no base rate before the fifth second
				spend(t, b, 100)
				time.Sleep(100 * time.Second)
				got := float64(spend(t, b, 200)) + b.Tokens()
				if want := 100 * tc.want; math.Abs(got-want) > 1.01 {
					t.Errorf("100 s minted %v tokens, want %v", got, want)
				}
			})
		})
	}
}

// TestVerdictEmptiesTheBudget checks that a verdict empties the bucket, and that the base rate adds
// nothing while retries are off.
func TestVerdictEmptiesTheBudget(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cl := newCluster()
		e := cl.Service.Endpoint("a")
		b := retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Ratio: 1, Burst: 50, MaxMembers: 1})
		p := retry.Policy{Budget: b}
		time.Sleep(time.Minute)
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone})
		if got := b.Tokens(); got != 0 {
			t.Fatalf("%v tokens are left", got)
		}
		for range 10 {
			if err := retry.Do(t.Context(), p, func(context.Context) error { return errDown }); !errors.Is(err, retry.ErrRetriesOff) {
				t.Fatalf("retries are not off: %v", err)
			}
			time.Sleep(time.Minute)
		}
	})
}

// TestDoObeysTheVerdict checks that Do does not retry while the cluster has turned retries off for
// every endpoint.
func TestDoObeysTheVerdict(t *testing.T) {
	cl := newCluster()
	a, b := cl.Service.Endpoint("a"), cl.Service.Endpoint("b")
	p := retry.Policy{MaxAttempts: 3, BaseDelay: -1, Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Ratio: 10, Burst: 50})}
	attempts := func() (n int, err error) {
		err = retry.Do(t.Context(), p, func(context.Context) error { n++; return errDown })
		return n, err
	}
	off := model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone}
	a.Publish(off)
	if n, err := attempts(); n != 3 {
		t.Errorf("with one endpoint left: %d attempts, %v", n, err)
	}
	b.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone, Tag: 1})
	if n, err := attempts(); n != 1 || !errors.Is(err, retry.ErrRetriesOff) {
		t.Errorf("with retries off everywhere: %d attempts, %v", n, err)
	}
	if got := p.Budget.Tokens(); got > 0 {
		t.Errorf("%v tokens earned meanwhile", got)
	}
}

// TestMadeHook checks that the hook Made is called once for each budget, however often NewBudget
// returns it.
func TestMadeHook(t *testing.T) {
	var told []*retry.Budget
	c := retry.BudgetConfig{Service: "svc", Hooks: retry.BudgetHooks{Made: func(service string, b *retry.Budget) {
		if service != "svc" || b.Tokens() <= 0 {
			t.Errorf("told of a budget for %q with %v tokens", service, b.Tokens())
		}
		told = append(told, b)
	}}}
	alone := []*retry.Budget{retry.NewBudget(c), retry.NewBudget(c)}
	c.Cluster = clustertest.Of(upstream.NewService("svc"))
	first, again := retry.NewBudget(c), retry.NewBudget(c)
	if first != again || !slices.Equal(told, append(alone, first)) {
		t.Errorf("told of %v; made were %v and %v", told, alone, first)
	}
}

// TestSuccessesEarnTokens checks how many tokens a successful first attempt earns, and that the
// user's settings are a hard limit.
func TestSuccessesEarnTokens(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			config retry.BudgetConfig
			earns  float64
		}{
			{retry.BudgetConfig{}, budget.DefaultRatio + budget.SuccessCredit},
			{retry.BudgetConfig{MaxRatio: .5}, .5},
			{retry.BudgetConfig{Ratio: .2, MaxRatio: 1}, 1},
			{retry.BudgetConfig{MaxRatio: -1}, budget.DefaultRatio},
			{retry.BudgetConfig{Ratio: .2}, .2},
			{retry.BudgetConfig{Burst: 30}, budget.DefaultRatio + budget.SuccessCredit},
			{retry.BudgetConfig{MaxMembers: 10}, budget.DefaultRatio + budget.SuccessCredit},
		} {
			tc.config.Service, tc.config.Cluster = "svc", newCluster()
			b := retry.NewBudget(tc.config)
			spend(t, b, 100)
			before := b.Stats().Earned
			_ = retry.Do(t.Context(), retry.Policy{Budget: b}, func(context.Context) error { return nil })
			if got := b.Stats().Earned - before; !near(got, tc.earns) {
				t.Errorf("%+v: a call that succeeds earns %v, want %v", tc.config, got, tc.earns)
			}
		}
	})
}
