package retry_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// verdict is a refusal that applies to all members.
type verdict struct{ refusal }

func (verdict) ByVerdict() bool { return true }

// local is a refusal by a breaker of this process.
type local struct{ refusal }

func (local) ByVerdict() bool { return false }

// previous returns the numbers that the attempts of a call would send.
func previous(ctx context.Context, attempts int) (numbers []int) {
	p := retry.Policy{MaxAttempts: attempts, BaseDelay: -1}
	_ = retry.Do(ctx, p, func(ctx context.Context) error {
		numbers = append(numbers, retry.Previous(ctx))
		return errDown
	})
	return numbers
}

func TestNumberOfEarlierAttempts(t *testing.T) {
	ctx := t.Context()
	with := retry.WithPrevious
	for _, tc := range []struct {
		name string
		ctx  context.Context
		want []int
	}{
		{"nothing told", ctx, []int{0, 1, 2}},
		{"none before", with(ctx, 0), []int{0, 1, 2}},
		{"two before", with(ctx, 2), []int{2, 3, 4}},
		{"up to ten", with(ctx, 9), []int{9, 10, 10}},
		{"clamped", with(ctx, 1<<30), []int{10, 10, 10}},
		{"negative", with(ctx, -3), []int{0, 1, 2}},
		{"the larger one counts", with(with(ctx, 2), 1), []int{2, 3, 4}},
		{"whichever comes first", with(with(ctx, 1), 2), []int{2, 3, 4}},
		{"values below are found", context.WithValue(with(ctx, 1), verdict{}, "x"), []int{1, 2, 3}},
		{"values above too", with(context.WithValue(ctx, verdict{}, "x"), 1), []int{1, 2, 3}},
	} {
		if got := previous(tc.ctx, 3); !slices.Equal(got, tc.want) {
			t.Errorf("%s: attempts tell %v, want %v", tc.name, got, tc.want)
		}
	}
	if retry.Previous(ctx) != 0 || retry.Previous(with(ctx, 3)) != 3 {
		t.Error("a request that is being served does not have its number")
	}
}

// TestNestedCallsAdd checks that a call made within an attempt of another call counts as a hop of
// its own.
func TestNestedCallsAdd(t *testing.T) {
	var got [][]int
	p := retry.Policy{MaxAttempts: 2, BaseDelay: -1}
	_ = retry.Do(retry.WithPrevious(t.Context(), 1), p, func(ctx context.Context) error {
		got = append(got, previous(ctx, 2))
		return errDown
	})
	if len(got) != 2 || !slices.Equal(got[0], []int{1, 2}) || !slices.Equal(got[1], []int{2, 3}) {
		t.Errorf("attempts tell %v, want [[1 2] [2 3]]", got)
	}
}

// TestRetriesWithinARetryCostDouble checks that two retries cost two tokens, and four within a
// retry, where the first attempt costs one.
func TestRetriesWithinARetryCostDouble(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Burst: 7, Ratio: -1})
		p := retry.Policy{MaxAttempts: 3, Budget: b, BaseDelay: -1}
		for _, step := range []struct {
			ctx  context.Context
			left float64
		}{
			{retry.WithPrevious(t.Context(), 1), 2},
			{retry.WithPrevious(t.Context(), 0), 0},
		} {
			_ = retry.Do(step.ctx, p, func(context.Context) error { return errDown })
			if got := b.Tokens(); got != step.left {
				t.Fatalf("%v tokens are left, want %v", got, step.left)
			}
		}
		if got := b.Stats().Spent; got != 7 {
			t.Errorf("%v tokens spent, want 7", got)
		}
	})
}

// TestRetryClaimOfUntrustedClient checks that a request that an untrusted client marks as a retry
// gets no retries itself, and costs the budget nothing. A server that trusts the claim pays for its
// retries.
func TestRetryClaimOfUntrustedClient(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for name, tc := range map[string]struct {
			ctx      context.Context
			attempts int
			left     float64
		}{
			"none":                    {middleware.Serve(t.Context()), 3, 5},
			"garbage":                 {middleware.Serve(t.Context(), "-1", "", "many"), 3, 5},
			"one":                     {middleware.Serve(t.Context(), "1"), 1, 7},
			"many, and none":          {middleware.Serve(middleware.Serve(t.Context(), "99999999999999999999"), "0"), 1, 7},
			"within a retry":          {middleware.Serve(retry.WithPrevious(t.Context(), 2), "1"), 3, 2},
			"the server knows of one": {retry.WithPrevious(middleware.Serve(t.Context(), "1"), 1), 3, 2},
			"the server knows better": {retry.WithPrevious(middleware.Serve(t.Context(), "2"), 1), 1, 7},
		} {
			b := retry.NewBudget(retry.BudgetConfig{Burst: 7, Ratio: -1})
			n := 0
			p := retry.Policy{MaxAttempts: 3, Budget: b, BaseDelay: -1, Hedge: &retry.Hedge{Delay: time.Hour}}
			_ = retry.Do(tc.ctx, p, func(context.Context) error { n++; return errDown })
			if n != tc.attempts || b.Tokens() != tc.left {
				t.Errorf("%s: %d attempts, %v tokens left; want %d, %v", name, n, b.Tokens(), tc.attempts, tc.left)
			}
		}
	})
}

// TestLongLivedRetryExpires checks that calls have their usual cost once a reconnected consumer or
// a reopened stream has lasted for a while.
func TestLongLivedRetryExpires(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Burst: 5, Ratio: -1})
		call := func(ctx context.Context) error {
			return retry.Do(ctx, retry.Policy{Budget: b}, func(context.Context) error { return nil })
		}
		connections := 0
		_ = retry.Do(t.Context(), retry.Policy{}, func(ctx context.Context) error {
			if connections++; connections == 1 {
				return errDown
			}
			stream := retry.WithPrevious(t.Context(), 1)
			for _, want := range []float64{3, 3} { // one token for each of the first two calls, and none later
				_, _ = call(ctx), call(stream)
				if got := b.Tokens(); got != want {
					t.Errorf("%v tokens are left, want %v", got, want)
				}
				time.Sleep(time.Minute)
			}
			if a, b := previous(ctx, 2), previous(stream, 2); !slices.Equal(a, []int{0, 1}) || !slices.Equal(b, []int{0, 1}) {
				t.Errorf("attempts tell %v and %v, want [0 1]", a, b)
			}
			return nil
		})
	})
}

// TestDoublePriceIsRefunded checks that the double price of a retry that was not sent is refunded
// in full.
func TestDoublePriceIsRefunded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Burst: 6, Ratio: -1})
		n := 0
		_ = retry.Do(retry.WithPrevious(t.Context(), 1), retry.Policy{Budget: b, BaseDelay: -1}, func(context.Context) error {
			if n++; n > 1 {
				return refusal{}
			}
			return errDown
		})
		if got := b.Tokens(); n != 2 || got != 5 { // the first attempt, which is itself a retry, has cost one
			t.Errorf("%v tokens are left after %d attempts, want 5 after 2", got, n)
		}
	})
}

func TestReasonsToDiscourageTheCaller(t *testing.T) {
	empty := func() *retry.Budget { return retry.NewBudget(retry.BudgetConfig{Burst: -1, Ratio: -1}) }
	off := func() *retry.Budget {
		cl := newCluster()
		cl.Service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone})
		return retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl})
	}
	second := func(err error) func(int) error {
		return func(n int) error {
			if n > 1 {
				return err
			}
			return errDown
		}
	}
	always := func(err error) func(int) error { return func(int) error { return err } }
	for _, tc := range []struct {
		name   string
		budget *retry.Budget
		answer func(attempt int) error
		want   bool
	}{
		{"success", nil, always(nil), false},
		{"success in the end", nil, second(nil), false},
		{"attempts used up", nil, always(errDown), false},
		{"permanent", nil, always(retry.Permanent(errDown)), false},
		{"no budget", empty(), always(errDown), true},
		{"no budget, but no retry wanted", empty(), always(retry.Permanent(errDown)), false},
		{"retries off", off(), always(errDown), true},
		{"refused", nil, always(refusal{}), false},
		{"refused by a local breaker", nil, always(local{}), false},
		{"refused by verdict", nil, always(verdict{}), true},
		{"retry refused by a local breaker", nil, second(local{}), false},
		{"retry refused by verdict", nil, second(verdict{}), true},
		{"told so", nil, always(retry.After(errDown, -1)), true},
		{"told so at last", nil, second(retry.After(errDown, -1)), true},
		{"told to wait", nil, second(retry.After(errDown, time.Nanosecond)), false},
	} {
		ctx := retry.WithPrevious(t.Context(), 0)
		n := 0
		p := retry.Policy{MaxAttempts: 2, BaseDelay: -1, Budget: tc.budget}
		err := retry.Do(ctx, p, func(context.Context) error { n++; return tc.answer(n) })
		if got := retry.Discouraged(ctx); got != tc.want {
			t.Errorf("%s: discouraged %v, want %v (%v)", tc.name, got, tc.want, err)
		}
	}
}

// TestTimedOutCall checks that the caller may retry a call that has timed out only if no hop has
// retried it yet.
func TestTimedOutCall(t *testing.T) {
	for _, tc := range []struct {
		attempts, before int
		want             bool
	}{{1, 0, false}, {1, 1, true}, {2, 0, true}} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx := retry.WithPrevious(t.Context(), tc.before)
			err := retry.Do(ctx, retry.Policy{MaxAttempts: tc.attempts, AttemptTimeout: time.Second}, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
			if got := retry.Discouraged(ctx); got != tc.want {
				t.Errorf("%+v: discouraged %v (%v)", tc, got, err)
			}
		})
	}
}

// TestDiscouragementExpires checks that the client of a stream may reopen it when it ends, whatever
// happened to the calls that were made for it long before.
func TestDiscouragementExpires(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx := retry.WithPrevious(t.Context(), 0)
		retry.Discourage(ctx)
		if !retry.Discouraged(ctx) {
			t.Error("not discouraged at once")
		}
		time.Sleep(time.Minute)
		if retry.Discouraged(ctx) {
			t.Error("still discouraged")
		}
	})
}

// TestCancelledClientIsNotDiscouraged checks that a client that has cancelled its request is not
// discouraged.
func TestCancelledClientIsNotDiscouraged(t *testing.T) {
	ctx, cancel := context.WithCancel(retry.WithPrevious(t.Context(), 0))
	_ = retry.Do(ctx, retry.Policy{}, func(context.Context) error { cancel(); return retry.After(errDown, -1) })
	if retry.Discouraged(ctx) {
		t.Error("discouraged by a call that the caller ended")
	}
}

// TestDiscourageReachesTheServer checks that the server learns that its client is to be
// discouraged, however the contexts of the request are nested.
func TestDiscourageReachesTheServer(t *testing.T) {
	outer := retry.WithPrevious(t.Context(), 0)
	inner := retry.WithPrevious(outer, 1)
	_ = retry.Do(inner, retry.Policy{BaseDelay: -1, MaxAttempts: 2}, func(ctx context.Context) error {
		if retry.Previous(ctx) == 2 { // within the retry
			retry.Discourage(ctx)
		}
		return errDown
	})
	if !retry.Discouraged(outer) || !retry.Discouraged(inner) {
		t.Errorf("outer %v, inner %v; want both", retry.Discouraged(outer), retry.Discouraged(inner))
	}
	if fresh := retry.WithPrevious(t.Context(), 0); retry.Discouraged(fresh) {
		t.Error("another request is discouraged as well")
	}

	retry.Discourage(t.Context()) // no request is being served
	_ = retry.Do(t.Context(), retry.Policy{BaseDelay: -1}, func(ctx context.Context) error {
		retry.Discourage(ctx)
		if retry.Discouraged(ctx) {
			t.Error("discouraged, and there is nobody to tell")
		}
		return errDown
	})
}

func TestPropagationCostsNothingWhileHealthy(t *testing.T) {
	p := retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{})}
	fn := func(context.Context) error { return nil }
	allocs := func(ctx context.Context) float64 {
		return testing.AllocsPerRun(500, func() { _ = retry.Do(ctx, p, fn) })
	}
	plain := allocs(t.Context())
	for n := range 2 {
		if got := allocs(retry.WithPrevious(t.Context(), n)); got != plain {
			t.Errorf("under a request with number %d a call allocates %v times, otherwise %v", n, got, plain)
		}
	}
	ctx := t.Context()
	if n := testing.AllocsPerRun(500, func() { ctx = retry.WithPrevious(t.Context(), 1) }); n != 1 {
		t.Errorf("a request's context takes %v allocations, want 1", n)
	}
	_ = ctx
}
