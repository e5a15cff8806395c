package failover_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestOutlierIsEjectedWithoutCluster has a process call ten pods a hundred times a second. One pod
// becomes unresponsive. It gets few calls from then on, and local outlier detection ejects it once
// some of them have failed. Explain reports that, and the pod gets its share back after it
// recovers.
func TestOutlierIsEjectedWithoutCluster(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = 0
		}
		c.Retry.AttemptTimeout = time.Second
		c.Breaker.ConsecutiveFailures, c.Breaker.MinRequests = 1e6, -1 // it stays closed
		g := grouptest.New(t, c)
		var calls sync.WaitGroup
		defer calls.Wait()
		var mu sync.Mutex
		at, hangs := 0, false
		run := func(lasts time.Duration) (attempts int) {
			mu.Lock()
			at = 0
			mu.Unlock()
			for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
				calls.Go(func() {
					_ = g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
						mu.Lock()
						stuck := e.Name == "a" && hangs
						if e.Name == "a" {
							at++
						}
						mu.Unlock()
						if stuck {
							<-ctx.Done()
							return ctx.Err()
						}
						time.Sleep(5 * time.Millisecond)
						return nil
					})
				})
			}
			mu.Lock()
			defer mu.Unlock()
			return at
		}
		avoided := func() model.Avoidance { return ejectionOf(g, "a") }

		run(10 * time.Second)
		if a := avoided(); a.Share > 0 {
			t.Errorf("before anything happens: %v", a)
		}
		mu.Lock()
		hangs = true
		mu.Unlock()
		if n := run(20 * time.Second); n > 20 {
			t.Errorf("it gets %d attempts in the 20 s after it hangs", n)
		}
		if a := avoided(); a.Share < .9 || a.Source != inspect.SourceLocal || a.Age > 20*time.Second {
			t.Errorf("20 s after it hangs: %v", a)
		}
		if n := run(30 * time.Second); n > 40 { // of 3,000 calls, of which it got 300 before
			t.Errorf("it gets %d attempts in 30 s", n)
		}
		mu.Lock()
		hangs = false
		mu.Unlock()
		run(2 * time.Minute)
		if n := run(20 * time.Second); n < 140 || avoided().Share > 0 {
			t.Errorf("two minutes after its recovery it gets %d attempts in 20 s, want about 200: %v", n, avoided())
		}
		log := slices.DeleteFunc(grouptest.Decisions(g), func(d model.Decision) bool { return d.Ejection == nil }) // others are about retries
		if len(log) != 2 {
			t.Fatalf("%d decisions: %+v", len(log), log)
		}
		for i, d := range log {
			a := d.Ejection
			if d.Endpoint != "a" || d.Source != inspect.SourceLocal || d.State != "closed" || d.AdmitRatio != 1 || a == nil || a.Fault == inspect.FaultNone || (a.Share > 0) != (i == 0) {
				t.Errorf("decision %d is %+v: %v", i, d, a)
			}
		}
		if lasted := log[1].At.Sub(log[0].At); log[0].Ejection.Age != 0 || log[1].Ejection.Age.Round(time.Second) != lasted.Round(time.Second) {
			t.Errorf("avoided for %v by the first decision and %v by the second, which came %v later", log[0].Ejection.Age, log[1].Ejection.Age, lasted)
		}
	})
}

// alike makes all endpoints preferred, with equal shares of the calls, and keeps their breakers
// closed.
func alike(c *failover.Config) {
	for i := range c.Endpoints {
		c.Endpoints[i].Priority, c.Endpoints[i].Weight = 0, 1
	}
	c.Breaker.ConsecutiveFailures, c.Breaker.MinRequests = 1e6, -1
}

// TestLastPodIsNotEjected ejects one of three pods, and then removes the other two. With no better
// pod left, the ejection must end.
func TestLastPodIsNotEjected(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c")
		alike(&c)
		g := grouptest.New(t, c)
		for range 500 {
			_, _ = call(t, g, "a")
			time.Sleep(10 * time.Millisecond)
		}
		if a := ejectionOf(g, "a"); a.Share == 0 || a.Fault != inspect.FaultFails {
			t.Fatalf("while it fails: %v", a)
		}
		if err := g.Update(c.Endpoints[:1]); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_, _ = call(t, g)
			time.Sleep(time.Second)
		}
		if a := ejectionOf(g, "a"); a.Share > 0 {
			t.Errorf("without the others: %v", a)
		}
		if log := grouptest.Decisions(g); len(log) != 2 || log[1].Ejection == nil || log[1].Ejection.Share > 0 {
			t.Errorf("decisions %+v", log)
		}
	})
}

// TestLocalEjectionInTheDecisionLog checks that the decision log records a local ejection only
// while the cluster has not ejected the same pod.
func TestLocalEjectionInTheDecisionLog(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b", "c")
		alike(&c)
		g := grouptest.New(t, c)
		run := func(down ...string) {
			for range 300 {
				_, _ = call(t, g, down...)
				time.Sleep(10 * time.Millisecond)
			}
		}
		run()
		run("a") // detected by this process only
		led := grouptest.Healthy
		led.Eject, led.Fault, led.Ejection = model.RatioOf(.9), inspect.FaultFails, &model.Ejection{EjectedOn: inspect.Evidence{Aggregator: "m1", Reporters: 5}, EjectedAt: clock.Now()}
		grouptest.Advise(s, "a", led)
		run("a")
		if a := ejectionOf(g, "a"); a.Source != inspect.SourceCluster || a.Evidence.Reporters != 5 || a.Age != 3*time.Second {
			t.Errorf("while both avoid it: %+v", a)
		}
		grouptest.Advise(s, "a", grouptest.Healthy)
		run("a")

		var got []string
		for _, d := range grouptest.Decisions(g) {
			got = append(got, fmt.Sprintf("%v: %v %v %d", d.Source, d.Ejection.Source, d.Ejection.Share > 0, d.Evidence.Reporters))
		}
		if want := []string{"local: local true 0", "cluster: cluster true 5", "local: cluster false 0", "local: local true 0"}; !slices.Equal(got, want) {
			t.Errorf("decided were %q, want %q", got, want)
		}
	})
}

// TestDrainOfEjectedPod checks that draining an ejected pod gives it no calls back, whether this
// process or the cluster has ejected it.
func TestDrainOfEjectedPod(t *testing.T) {
	for _, led := range []bool{false, true} {
		t.Run(fmt.Sprint("found by the cluster: ", led), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c, s := grouptest.InCluster("a", "b", "c", "d")
				alike(&c)
				c.DrainOver = 10 * time.Second
				g := grouptest.New(t, c)
				run := func() (attempts int) {
					for range 1000 {
						went, _ := call(t, g, "a")
						if went[0] == "a" {
							attempts++
						}
						time.Sleep(10 * time.Millisecond)
					}
					return attempts
				}
				if led {
					avoided := grouptest.Healthy
					avoided.Eject, avoided.Fault = model.RatioOf(.99), inspect.FaultFails
					grouptest.Advise(s, "a", avoided)
				}
				run()
				if err := g.Drain("a"); err != nil {
					t.Fatal(err)
				}
				grouptest.Advise(s, "a", grouptest.Healthy) // no replica prefers it any more, so aggregators do not compare it
				if n := run(); n > 20 {                     // its share would be 125 of the 1,000 calls
					t.Errorf("while it is drained it gets %d first attempts in 10 s", n)
				}
			})
		})
	}
}

// TestOverrideOutranksLocalEjection checks that an endpoint which an operator forces closed gets
// its calls, although this process finds it to be an outlier.
func TestOverrideOutranksLocalEjection(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b", "c")
		alike(&c)
		g := grouptest.New(t, c)
		avoided := func() float64 {
			for range 300 {
				_, _ = call(t, g, "a")
				time.Sleep(10 * time.Millisecond)
			}
			return ejectionOf(g, "a").Share
		}
		if avoided() == 0 {
			t.Fatal("it is not avoided while it fails")
		}
		order := model.Overrides{Admission: grouptest.Override(inspect.ForceClosed)}
		grouptest.Advise(s, "a", order.Apply(grouptest.Healthy, grouptest.Healthy, clock.Now()))
		if share := avoided(); share > 0 {
			t.Errorf("%.2f of its calls avoid it against the order", share)
		}
		grouptest.Advise(s, "a", grouptest.Healthy)
		if avoided() == 0 {
			t.Error("it is not avoided after the order")
		}
	})
}

// TestProbesOfEjectedPodsAreShort checks that the few calls that probe a hanging pod lose little
// time, unless they cannot be repeated.
func TestProbesOfEjectedPodsAreShort(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c")
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = 0
		}
		c.Retry.AttemptTimeout = 10 * time.Second
		c.Breaker.ConsecutiveFailures, c.Breaker.MinRequests = 1e6, -1 // it stays closed
		g := grouptest.New(t, c)
		var calls sync.WaitGroup
		defer calls.Wait()
		var hangs, counts atomic.Bool
		var slow, once atomic.Int64
		run := func(lasts time.Duration) {
			for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
				calls.Go(func() {
					ctx, began, counts := t.Context(), time.Now(), counts.Load()
					var single bool
					if random.N(4) == 0 {
						ctx, single = attempts.Unrepeatable(ctx), true
					}
					_ = g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
						if e.Name == "a" && hangs.Load() {
							<-ctx.Done()
							return ctx.Err()
						}
						time.Sleep(5 * time.Millisecond)
						return nil
					})
					switch took := time.Since(began); {
					case !counts:
					case took > time.Second && single:
						once.Add(1)
					case took > time.Second:
						slow.Add(1)
					}
				})
			}
		}
		run(10 * time.Second)
		hangs.Store(true)
		for range 40 { // three calls time out before it is ejected, and few go there
			if run(5 * time.Second); ejectionOf(g, "a").Share > 0 {
				break
			}
		}
		run(10 * time.Second) // the last of those sent before
		counts.Store(true)
		run(time.Minute)
		calls.Wait()
		if slow.Load() > 0 || once.Load() == 0 {
			t.Errorf("%d calls lost more than a second at a pod that is known to hang, want none; %d that cannot be repeated, want some", slow.Load(), once.Load())
		}
	})
}

// TestSubscribersMoveTogether restarts a pod, so that all its subscribers open their streams at the
// other one. These streams are idle after their first response, which must not make that pod look
// unresponsive.
func TestSubscribersMoveTogether(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b")
		c.Endpoints[0].Priority, c.Endpoints[1].Priority = 0, 0
		g := grouptest.New(t, c)
		run := func() {
			for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(50 * time.Millisecond) {
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { time.Sleep(5 * time.Millisecond); return nil })
				for _, e := range g.Explain().Details() {
					if e.Ejection.Share > 0 {
						t.Fatalf("%s: %v", e.Name, e.Ejection)
					}
				}
			}
		}
		run()
		for range 40 {
			defer access.To(g).TrackInFlight("a").End()
		}
		run()
	})
}

// TestDependencyFailsForOneOfTwo checks that a failing dependency does not count against an
// endpoint, since all endpoints may need it. If the sibling succeeds, only this endpoint cannot
// reach the dependency, and calls go to the sibling.
func TestDependencyFailsForOneOfTwo(t *testing.T) {
	errBelow := retry.Permanent(attempts.Mark{NoFault: true, Downstream: true}.On(grouptest.ErrDown)) // of requests that must not be sent again
	for _, tc := range []struct {
		name string
		bad  []string
		most int // failures of the 2,000 calls
	}{{"one", []string{"b"}, 200}, {"both", []string{"a", "b"}, 2000}} {
		virtualtime.Test(t, func(t *testing.T) {
			c := grouptest.Quick("a", "b")
			for i := range c.Endpoints {
				c.Endpoints[i].Priority = 0
			}
			g := grouptest.New(t, c)
			failed, sent := 0, 0
			for range 500 { // all calls succeed
				call(t, g)
				time.Sleep(10 * time.Millisecond)
			}
			for range 2000 {
				err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					sent++
					time.Sleep(time.Millisecond)
					if slices.Contains(tc.bad, e.Name) {
						return errBelow
					}
					return nil
				})
				if err != nil {
					failed++
				}
				time.Sleep(9 * time.Millisecond)
			}
			if failed > tc.most || sent < 2000 {
				t.Errorf("%s: %d of 2000 calls failed, and %d were sent", tc.name, failed, sent)
			}
			for _, e := range g.Explain().Details() {
				if len(tc.bad) == 2 && (e.State != breaker.Closed || e.Ejection.Share > 0) {
					t.Errorf("both fail, and %s is %v, %v", e.Name, e.State, e.Ejection)
				}
			}
		})
	}
}

// TestResponsesFailMidway has the responses of one of two endpoints fail midway, which the group
// learns only from Report. Calls go to the other endpoint. An endpoint that loses many connections
// at once, as in a restart, keeps its calls.
func TestResponsesFailMidway(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			c := grouptest.Quick("a", "b")
			for i := range c.Endpoints {
				c.Endpoints[i].Priority = 0
			}
			g := grouptest.New(t, c)
			at := 0
			for i := range 2500 {
				went, err := call(t, g)
				if err != nil {
					t.Fatal(err)
				}
				if went[0] == "b" && i >= 2000 {
					at++
				}
				if went[0] == "b" && !restarts {
					g.Report("b", grouptest.ErrDown)
				}
				if restarts && i == 1999 {
					for range 100 {
						g.Report("b", attempts.Mark{LostConnAt: clock.Now()}.On(grouptest.ErrDown))
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
			if !restarts && at > 50 || restarts && at < 190 {
				t.Errorf("restarts %v: the endpoint gets %d of 500 calls", restarts, at)
			}
		})
	}
}

// ejectionOf describes the ejection of an endpoint.
func ejectionOf(g *failover.Group, endpoint string) model.Avoidance {
	all := g.Explain().Details()
	return all[slices.IndexFunc(all, func(e model.EndpointDetails) bool { return e.Name == endpoint })].Ejection
}
