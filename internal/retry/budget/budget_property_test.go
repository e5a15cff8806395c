package budget_test

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// bound returns the most that the rules allow a budget in a cluster of width members: tokens per
// first attempt, per success and per second, and tokens saved up. It is written from the design and
// not from the code.
func bound(r budget.Rules, cluster bool, width int) (ratio, success, stipend, saved float64) {
	ratio, stipend, saved = r.Ratio, r.BaseRate, r.Burst
	if ratio == 0 {
		ratio = budget.DefaultRatio
	}
	if stipend == 0 {
		stipend = budget.DefaultBaseRate
	}
	switch {
	case r.MaxMembers > 0:
		stipend /= float64(r.MaxMembers)
	case cluster:
		stipend /= float64(width)
	default:
		stipend = 0
	}
	switch {
	case saved < 0:
		saved = 1
	case saved == 0 && cluster:
		saved = budget.MaxClusterBurst
	case saved == 0:
		saved = budget.DefaultBurst
	}
	ratio = max(ratio, 0)
	if cluster && (r.Ratio == 0 || r.MaxRatio > 0) {
		success = max(min(budget.SuccessCredit, cmp.Or(r.MaxRatio, budget.DefaultMaxRatio)-ratio), 0)
	}
	if success > 0 && r.Burst == 0 {
		saved = budget.CreditBurst
	}
	return ratio, success, max(stipend, 0), saved
}

// TestBudgetBoundHoldsInEveryPeriod checks the local form of guarantee G1 for all rules,
// whatever the cluster says. In any period of any history,
//
//	retries sent <= ratio * first attempts + 1.5 * successes + base rate * seconds + burst + 1
//
// First attempts under a verdict that stops retries earn nothing. A token that was taken
// before the period and given back in it counts as the period's too.
func TestBudgetBoundHoldsInEveryPeriod(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		given := func(most float64) *rapid.Generator[float64] {
			return rapid.OneOf(rapid.SampledFrom([]float64{0, -1}), rapid.Float64Range(0, most))
		}
		rules := budget.Rules{
			Ratio:      given(1.5).Draw(t, "ratio"),
			MaxRatio:   given(3).Draw(t, "max ratio"),
			Burst:      given(4).Draw(t, "burst"),
			BaseRate:   given(20).Draw(t, "stipend"),
			MaxMembers: rapid.SampledFrom([]int{0, 1, 7}).Draw(t, "max members"),
		}
		width := rapid.IntRange(2, 40).Draw(t, "width")
		var service *upstream.Service
		if rapid.Bool().Draw(t, "cluster") {
			service = upstream.NewService("svc")
		}
		ratio, success, stipend, saved := bound(rules, service != nil, width)
		if service != nil && rapid.Bool().Draw(t, "alone at first") {
			if service.ClusterSize().BeginStandalone(); rules.Burst == 0 && rules.MaxMembers == 0 && success == 0 {
				saved = budget.DefaultBurst // the same as without a cluster
			}
		}
		const rounding = 1e-4

		type mark struct {
			now                   time.Duration
			firsts, ok, sent, ret int
		}
		var m mark
		a := budget.New(m.now, rules, joined(service))
		twin := budget.New(m.now, rules, joined(service)) // driven like the hot path, without a clock if possible
		var out, twinOut []budget.Token
		marks := []mark{m}
		for range rapid.IntRange(1, 80).Draw(t, "ops") {
			mode := rapid.SampledFrom([]inspect.RetryMode{all, all, all, ratioOnly, none}).Draw(t, "mode")
			switch rapid.IntRange(0, 10).Draw(t, "op") {
			case 0, 1, 2:
				a.FirstAttempt(m.now, mode)
				if !twin.FirstAttemptFast(mode) {
					twin.FirstAttempt(m.now, mode)
				}
				if mode != none {
					m.firsts++
				}
			case 3, 4, 5:
				coin := rapid.Float64Range(0, unlucky).Draw(t, "coin")
				token, ok := a.Take(m.now, budget.Retry{Mode: mode}, coin)
				twinToken, _ := twin.Take(m.now, budget.Retry{Mode: mode}, coin)
				if ok && mode == none {
					t.Fatal("a retry although the cluster wants none")
				}
				if ok {
					m.sent++
					out, twinOut = append(out, token), append(twinOut, twinToken)
				}
			case 6:
				if last := len(out) - 1; last >= 0 {
					a.Refund(out[last])
					twin.Refund(twinOut[last])
					out, twinOut = out[:last], twinOut[:last]
					m.ret++
				}
			case 7, 8:
				m.now += time.Duration(rapid.Int64Range(0, int64(3*time.Second)).Draw(t, "step"))
			case 9:
				a.Success(false)
				twin.Success(false)
				m.ok++
			case 10:
				if service == nil {
					break
				}
				if rapid.Bool().Draw(t, "verdict") {
					burns := service.Burns()
					service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: mode})
					if a.Tokens(m.now) > 0 && service.Burns() > burns {
						t.Fatalf("a verdict left %v tokens", a.Tokens(m.now))
					}
				} else { // standalone or in a cluster
					members := rapid.SampledFrom([]int{1, width, width + 3}).Draw(t, "members")
					service.SetLoad(m.now, rapid.Uint64Range(0, 50).Draw(t, "load"), members)
				}
			}
			if b := a.Tokens(m.now); b < -1 || b > saved+rounding || b != twin.Tokens(m.now) {
				t.Fatalf("balance %v is outside [-1, %v] or not the twin's, %v", b, saved, twin.Tokens(m.now))
			}
			marks = append(marks, m)
		}
		books := a.Totals()
		if got := books.Spent.Float(); got > float64(m.sent) || got < float64(m.sent-m.ret) {
			t.Fatalf("%v spent for %d retries, %d of them given back", got, m.sent, m.ret)
		}
		if got := books.Balance().Float(); got != a.Tokens(m.now) {
			t.Fatalf("by the books there are %v tokens, not %v: %+v", got, a.Tokens(m.now), books)
		}
		for i, from := range marks {
			for _, to := range marks[i+1:] {
				limit := ratio*float64(to.firsts-from.firsts) + success*float64(to.ok-from.ok) +
					stipend*(to.now-from.now).Seconds() + saved + 1 + float64(to.ret-from.ret)
				if sent := to.sent - from.sent; float64(sent) > limit+rounding {
					t.Fatalf("%d retries between %v and %v, which allows %v", sent, from.now, to.now, limit)
				}
			}
		}
	})
}

// TestBudgetBoundHoldsConcurrently checks the same limit over a whole history with many
// goroutines, retries at double the price, and verdicts that come and go.
func TestBudgetBoundHoldsConcurrently(t *testing.T) {
	const hands, steps, width = 8, 4000, 10
	rules := budget.Rules{Burst: 3, BaseRate: 500}
	service := upstream.NewService("svc")
	service.SetLoad(0, 1000, width)
	ratio, _, stipend, saved := bound(rules, true, width)
	const start = 5 * time.Second // The member is old enough to get the base rate.
	a := budget.New(start, rules, joined(service))
	var clock, sent, firsts atomic.Int64
	clock.Store(int64(start))
	var wg sync.WaitGroup
	for h := range hands {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(5, uint64(h)))
			for range steps {
				now := time.Duration(clock.Add(1000))
				switch k := r.IntN(300); {
				case k == 0:
					service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: none})
				case k == 1:
					service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll})
				case k < 200:
					firsts.Add(1)
					a.FirstAttempt(now, all)
				default:
					w := budget.Retry{Mode: all, Nested: r.IntN(4) == 0}
					switch token, ok := a.Take(now, w, r.Float64()); {
					case !ok:
					case r.IntN(8) == 0:
						a.Refund(token)
					default:
						sent.Add(int64(w.Price()))
					}
				}
				if b := a.Tokens(now); b < -1 || b > saved {
					t.Errorf("balance %v is outside [-1, %v]", b, saved)
				}
			}
		})
	}
	wg.Wait()
	books := a.Totals()
	limit := ratio*float64(firsts.Load()) + stipend*(time.Duration(clock.Load())-start).Seconds() + saved + 1
	if got := budget.Tokens(sent.Load()).Float(); got > limit || got < limit/2 {
		t.Errorf("retries for %v tokens; the bound is %v, and half of it should be reached", got, limit)
	}
	if got := books.Balance(); got != a.Balance() {
		t.Errorf("by the books there are %v tokens, not %v: %+v", got.Float(), a.Balance().Float(), books)
	}
}
