package failover_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// TestShadowActsStandalone checks on random histories that a group in shadow mode sends exactly the
// attempts that a standalone group sends, whatever the cluster advises. Both follow only their
// breakers and budgets here, since local throttling and spillover are random; TestShadow in package
// script covers those.
func TestShadowActsStandalone(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		seed := rapid.Uint64().Draw(r, "seed")
		steps := rapid.IntRange(1, 150).Draw(r, "steps")
		virtualtime.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			config := func() failover.Config {
				return failover.Config{
					Endpoints: grouptest.Named("near", "far"), DrainOver: -1,
					Retry:  retry.Policy{BaseDelay: -1, MaxAttempts: 3, AttemptTimeout: time.Second},
					Budget: retry.BudgetConfig{Ratio: 1, Burst: 20},
					Queue:  failover.QueueConfig{MaxWait: -1},
					// No call below comes while it is left to chance whether a breaker is open.
					Breaker: breaker.Config{OpenTimeout: 10 * time.Second, ConsecutiveFailures: 4, MinRequests: 10},
				}
			}
			s := upstream.NewService("svc")
			shadow, lone := config(), config()
			shadow.Endpoints[1].Priority, lone.Endpoints[1].Priority = 1, 1
			shadow.Cluster, shadow.Shadow = clustertest.Of(s), true
			groups := []*failover.Group{grouptest.New(t, lone), grouptest.New(t, shadow)}
			for step := range steps {
				if rng.IntN(3) == 0 {
					grouptest.Advise(s, []string{"near", "far"}[rng.IntN(2)], model.Advice{
						AdmitRatio: model.RatioOf(rng.Float64() * 2), Mode: inspect.RetryMode(rng.IntN(3)), Source: inspect.SourceCluster, FreshVerdicts: rng.IntN(4),
						RecentlyCoordinated: rng.IntN(2) == 0, FailingMembers: rng.IntN(9),
					})
					s.SetLoad(clock.Now(), rng.Uint64N(100), 1+rng.IntN(9))
				}
				bad := []bool{rng.IntN(2) == 0, rng.IntN(3) == 0, rng.IntN(4) == 0}
				var went [2][]string
				var errs [2]error
				for i, g := range groups {
					errs[i] = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
						went[i] = append(went[i], e.Name)
						if bad[len(went[i])-1] {
							return grouptest.ErrDown
						}
						return nil
					})
				}
				if !slices.Equal(went[0], went[1]) || (errs[0] == nil) != (errs[1] == nil) {
					t.Fatalf("step %d: alone it went to %q: %v; in shadow mode to %q: %v", step, went[0], errs[0], went[1], errs[1])
				}
				if rng.IntN(20) == 0 {
					time.Sleep(12 * time.Second)
				}
				time.Sleep(time.Millisecond)
			}
		})
	})
}

// TestShadowPredictsFailures compares the additional failures of a group that follows the cluster
// with its prediction in shadow mode. In shadow mode its own breaker sends nearly all calls
// elsewhere. Following the cluster costs calls only if that restricts the other endpoint too.
func TestShadowPredictsFailures(t *testing.T) {
	for name, spare := range map[string]inspect.RetryMode{"another endpoint takes calls": inspect.RetryAll, "no other endpoint takes calls": inspect.RetryNone} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				lost := func(shadow bool) (n int, told model.Tally) {
					s := upstream.NewService("svc")
					s.Shadow(upstream.ShadowByOverride, shadow)
					endpoints := grouptest.Named("near", "far")
					endpoints[1].Priority = 1
					g := grouptest.New(t, failover.Config{Endpoints: endpoints, Cluster: clustertest.Of(s), Retry: retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}})
					grouptest.Advise(s, "near", model.Advice{AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3, RecentlyCoordinated: true})
					grouptest.Advise(s, "far", model.Advice{AdmitRatio: model.AdmitAll, Mode: spare, Source: inspect.SourceCluster, FreshVerdicts: 3, RecentlyCoordinated: true})
					for range 1000 {
						if g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
							if e.Name == "near" {
								return grouptest.ErrDown
							}
							return nil
						}) != nil {
							n++
						}
						time.Sleep(20 * time.Millisecond)
					}
					return n, s.Endpoint("near").Tally()
				}
				watched, told := lost(true)
				followed, _ := lost(false)
				foretold := int(told.WouldMiss.Sent + told.WouldMiss.Lost) // near fails every call
				if more := followed - watched; watched > 50 || (more < 100) != (spare == inspect.RetryAll) || foretold < more-80 || foretold > more+80 {
					t.Errorf("%d calls failed in shadow mode and %d without it; foretold were %d more", watched, followed, foretold)
				}
			})
		})
	}
}

// shaded is a service of a cluster in which a group calls a server that responds at once or, if
// hangs is set, never.
type shaded struct {
	service *upstream.Service
	group   *failover.Group
	hangs   atomic.Bool
	served  atomic.Int64
}

func newShaded(t *testing.T) *shaded {
	x := &shaded{service: upstream.NewService("svc")}
	x.group = grouptest.New(t, failover.Config{
		Cluster: clustertest.Of(x.service), Retry: retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}, Queue: failover.QueueConfig{MaxWait: -1},
	})
	return x
}

// run makes 100 calls a second for a time. It returns the last refusal, or else the last error.
func (x *shaded) run(t *testing.T, lasts time.Duration) (last error) {
	var calls sync.WaitGroup
	var mu sync.Mutex
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
		if time.Since(began)%(250*time.Millisecond) == 0 { // as a cluster's driver does
			x.service.Endpoint("a").Sample()
		}
		calls.Go(func() {
			err := x.group.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
				x.served.Add(1)
				if x.hangs.Load() {
					<-ctx.Done()
					return ctx.Err()
				}
				time.Sleep(time.Millisecond)
				return nil
			})
			mu.Lock()
			defer mu.Unlock()
			if err != nil && (errors.Is(err, breaker.ErrOpen) || !errors.Is(last, breaker.ErrOpen)) {
				last = err
			}
		})
	}
	calls.Wait()
	return last
}

// TestShadowThrottlesLocally checks that a process in shadow mode throttles an endpoint on its own
// evidence, as without a cluster, and reports that. Its reports to the cluster must not depend on
// the mode, and no state may remain when shadow mode ends.
func TestShadowThrottlesLocally(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		x := newShaded(t)
		e := x.service.Endpoint("a")
		x.service.Shadow(upstream.ShadowByOverride, true)
		if err := x.run(t, 5*time.Second); err != nil {
			t.Fatalf("while all is well: %v", err)
		}
		x.hangs.Store(true)
		var open *breaker.OpenError
		if err := x.run(t, 5*time.Second); !errors.As(err, &open) || open.Source != inspect.SourceLocal || open.AdmitRatio == 0 || open.AdmitRatio > .5 || open.Evidence.Outcomes == 0 {
			t.Errorf("while it hangs: %v", err)
		}
		reported := func() (sent, wanted uint64) { s := e.Sample(); return s.Flow.Sent, s.Totals.Demand }
		if sent, wanted := reported(); sent != uint64(x.served.Load()) || wanted != 1000 || e.Tally().Refused+e.Tally().ByBreaker != wanted-sent {
			t.Errorf("of %d calls %d were reported as sent; the server got %d, and %+v", wanted, sent, x.served.Load(), e.Tally())
		}
		grouptest.Advise(x.service, "a", model.Advice{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Aggregator: "m1", Failures: 41, Outcomes: 60}})
		if says := x.group.Explain().String(); !strings.Contains(says, "decided by this process: ") || !strings.Contains(says, "without shadow mode: 50% of first attempts are admitted, and no retries (decided by the cluster: 41 of 60 attempts failed") {
			t.Errorf("explained:\n%s", says)
		}
		x.hangs.Store(false)
		before, _ := reported()
		x.served.Store(0)
		_ = x.run(t, 10*time.Second)
		if err := x.run(t, 10*time.Second); err != nil {
			t.Errorf("10 s after it has recovered: %v", err)
		}
		after, _ := reported()
		if would := e.Tally().WouldRefuse; would.Failed != 0 || after-before+would.OK != uint64(x.served.Load()) || would.OK < after-before-200 {
			t.Errorf("of %d attempts %d were reported, and the cluster would have refused %+v", x.served.Load(), after-before, would)
		}

		x.hangs.Store(true)
		_ = x.run(t, 5*time.Second)
		grouptest.Advise(x.service, "a", grouptest.Healthy)
		x.service.Shadow(upstream.ShadowByOverride, false)
		if a := e.Advice(); a.InForce() || a.Shadow != nil || !a.Coordinated() {
			t.Errorf("after shadow mode: %+v", a)
		}
	})
}

// TestShadowUnderLoad turns shadow mode on and off while calls are in flight, and checks that each
// attempt is counted once, and that in the end the process follows the cluster.
func TestShadowUnderLoad(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		x := newShaded(t)
		e := x.service.Endpoint("a")
		var done sync.WaitGroup
		for i := range 4 {
			done.Go(func() {
				for n := range 200 {
					time.Sleep(time.Duration(7+i) * 11 * time.Millisecond)
					x.service.Shadow(upstream.ShadowBy(1<<(i%2)), n%2 == 0)
				}
			})
			done.Go(func() {
				for range 100 {
					grouptest.Advise(x.service, "a", model.Advice{AdmitRatio: model.RatioOf([]float64{.5, 1}[i%2]), Source: inspect.SourceCluster})
					time.Sleep(time.Duration(3+i) * 31 * time.Millisecond)
				}
			})
		}
		_ = x.run(t, 30*time.Second)
		done.Wait()
		grouptest.Advise(x.service, "a", grouptest.Healthy)
		if a := e.Advice(); x.service.InShadow() != 0 || a.InForce() || a.Shadow != nil {
			t.Errorf("in shadow mode by %b: %+v", x.service.InShadow(), a)
		}
		s, n := e.Sample(), e.Tally()
		ended := s.Totals.OK + s.Totals.FailSlow + s.Totals.FailFast
		if would := n.WouldRefuse.OK + n.WouldRefuse.Failed; s.Flow.InFlight != 0 || ended+would != uint64(x.served.Load()) || s.Totals.Demand != 3000 {
			t.Errorf("of %d attempts %d were reported, and the cluster would have refused %d; %d are under way", x.served.Load(), ended, would, s.Flow.InFlight)
		}
	})
}
