package failover_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// Guarantee G2: a member that receives nothing from its cluster follows local rules. Attempt for
// attempt, it decides like a standalone member in shadow mode with the same burst.  The test avoids
// all random decisions: the budget holds whole tokens, there are no waits, and a breaker's open
// time, which is random between 10 s and 11 s, is longer than all short steps together and shorter
// than one long step.
func TestIsolatedMemberActsStandalone(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		var failure any
		virtualtime.Test(t, func(t *testing.T) {
			defer func() { failure = recover() }()
			names := []string{"a", "b", "c"}
			c := grouptest.Quick(names...)
			c.Retry.MaxAttempts = rapid.IntRange(1, 5).Draw(r, "attempts")
			c.Retry.AttemptTimeout = time.Second
			c.Budget = retry.BudgetConfig{
				Ratio: float64(rapid.SampledFrom([]int{-1, 1}).Draw(r, "ratio")),
				Burst: float64(rapid.IntRange(1, 6).Draw(r, "burst")),
			}
			c.Breaker.ConsecutiveFailures = rapid.IntRange(1, 4).Draw(r, "in a row")
			alone := grouptest.New(t, c)
			c.Cluster = clustertest.Of(upstream.NewService("svc"))
			silent := grouptest.New(t, c)
			for i := range rapid.IntRange(1, 60).Draw(r, "steps") {
				if rapid.IntRange(0, 5).Draw(r, "action") == 0 {
					time.Sleep(rapid.SampledFrom([]time.Duration{100 * time.Millisecond, 16 * time.Second}).Draw(r, "step"))
				}
				// How each endpoint responds to this call: with a success, an error, an error that
				// is not retryable, or never.
				answers := rapid.SliceOfN(rapid.IntRange(0, 4), 3, 3).Draw(r, "answers")
				run := func(g *failover.Group) (went []string, says string) {
					err := g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
						went = append(went, e.Name)
						switch answers[slices.Index(names, e.Name)] {
						case 0, 1:
							return nil
						case 2:
							return retry.Permanent(grouptest.ErrDown)
						case 3:
							return grouptest.ErrDown
						}
						// No time may pass, since both must see the same clock.
						return context.DeadlineExceeded
					})
					if err != nil {
						says = "failed"
					}
					return went, says
				}
				want, wantSays := run(alone)
				got, gotSays := run(silent)
				if !slices.Equal(got, want) || gotSays != wantSays {
					r.Fatalf("call %d went to %q (%s), alone to %q (%s)", i, got, gotSays, want, wantSays)
				}
				x, y := alone.Explain(), silent.Explain()
				if x.BudgetTokens != y.BudgetTokens {
					r.Fatalf("after call %d: %v tokens, alone %v", i, y.BudgetTokens, x.BudgetTokens)
				}
				for k := range x.Endpoints {
					if x.Endpoints[k] != y.Endpoints[k] {
						r.Fatalf("after call %d: %+v, alone %+v", i, y.Endpoints[k], x.Endpoints[k])
					}
				}
			}
		})
		if failure != nil {
			panic(failure)
		}
	})
}

// TestStandaloneInVirtualTime checks that a group without a cluster works in virtual time as it
// does in production: few calls are lost at an endpoint that fails 30 % of its attempts with normal
// latency.
func TestStandaloneInVirtualTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{})
		random := rand.New(rand.NewPCG(1, 2))
		const calls = 3000
		lost := 0
		for range calls {
			err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				time.Sleep(5 * time.Millisecond)
				if random.Float64() < .3 {
					return grouptest.ErrDown
				}
				return nil
			})
			if err != nil {
				lost++
			}
			time.Sleep(15 * time.Millisecond)
		}
		if lost > calls/10 {
			t.Errorf("%d of %d calls are lost", lost, calls)
		}
	})
}
