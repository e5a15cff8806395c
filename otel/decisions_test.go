package otel_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// decisions returns the attributes of the murmuration.decision events of a kind, from all spans that have ended.
func (l *lab) decisions(kind string) (events []attribute.Set) {
	for _, s := range l.rec.Ended() {
		for _, e := range s.Events() {
			set := attribute.NewSet(e.Attributes...)
			if v, _ := set.Value("murmuration.decision"); e.Name == "murmuration.decision" && v.AsString() == kind {
				events = append(events, set)
			}
		}
	}
	return events
}

// wantDecision checks that there are events of a kind, that each names the cluster and the endpoint, and that
// the given attributes are positive numbers. An empty endpoint is not checked.
func (l *lab) wantDecision(kind, endpoint string, positive ...string) {
	l.tb.Helper()
	events := l.decisions(kind)
	if len(events) == 0 {
		l.tb.Fatalf("no span has the decision %s", kind)
	}
	for _, e := range events {
		by, _ := e.Value("murmuration.decided_by")
		at, _ := e.Value("murmuration.endpoint")
		ok := by.AsString() == "cluster" && (endpoint == "" || at.AsString() == endpoint) && e.HasValue("murmuration.evidence.age")
		for _, key := range positive {
			switch v, _ := e.Value(attribute.Key("murmuration." + key)); n := v.AsInterface().(type) {
			case int64:
				ok = ok && n > 0
			case float64:
				ok = ok && n > 0
			default:
				ok = false
			}
		}
		if !ok {
			l.tb.Fatalf("the event has %s; want the cluster, endpoint %q, an age, and positive %v", attrs(e.ToSlice()), endpoint, positive)
		}
	}
}

func TestPlainBreakerAddsRejectionToCallersSpan(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, cluster := newLab(t), gossiptest.For(t)
		b := breaker.New("a", breaker.Config{Service: "svc", Cluster: cluster, Hooks: l.Breaker()})
		rejected := 0
		call := func() {
			ctx, span := l.tracers.Tracer("test").Start(t.Context(), "caller")
			defer span.End()
			if errors.Is(b.Do(ctx, func(context.Context) error { return nil }), breaker.ErrOpen) {
				rejected++
			}
		}
		call()
		cluster.Dim("svc", "a", 0)
		for range 10 {
			call()
		}
		l.wantDecision("rejected", "")
		if n := len(l.decisions("rejected")); n != rejected {
			t.Errorf("%d events for %d rejected calls", n, rejected)
		}
	})
}

func TestEjectionIsAnEvent(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, cluster := newLab(t), gossiptest.For(t)
		g := l.group(func(c *failover.Config) {
			c.Cluster, c.Endpoints = cluster, []failover.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}}
		})
		defer g.Close()
		cluster.Avoid("svc", "b", breaker.FaultHangs)
		for range 100 {
			if err := g.Do(t.Context(), inSequence()); err != nil {
				t.Fatal(err)
			}
		}
		l.wantDecision("ejected", "b")
	})
}

// tracedFleet has a traced policy with a clustered Budget for each of four members.
type tracedFleet struct {
	*lab
	policies []retry.Policy
}

// inTracedFleet runs a test with real members in virtual time, after 5 s of successful calls.
func inTracedFleet(t *testing.T, p retry.Policy, test func(*tracedFleet)) {
	const n = 4
	live.InFleet(t, n, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		f := &tracedFleet{lab: newLab(t)}
		for _, m := range members {
			p.Hooks, p.Budget = f.Retry(), retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: m})
			f.policies = append(f.policies, p)
		}
		f.run(5*time.Second, func(int) error { return nil })
		for _, s := range f.rec.Ended() {
			if len(s.Events()) > 0 {
				t.Fatalf("a call to a healthy server has the events %v", s.Events())
			}
		}
		test(f)
	})
}

// run starts 50 calls per second across the fleet for d, and waits for them. Each attempt ends with
// the result for the number of its call.
func (f *tracedFleet) run(d time.Duration, answer func(call int) error) {
	var calls sync.WaitGroup
	for i := range arrival.Every(20*time.Millisecond, d) {
		calls.Go(func() {
			_ = retry.Do(context.Background(), f.policies[i%len(f.policies)], func(context.Context) error {
				time.Sleep(10 * time.Millisecond)
				return answer(i)
			})
		})
	}
	calls.Wait()
}

func TestRetriesOffIsAnEvent(t *testing.T) {
	inTracedFleet(t, retry.Policy{}, func(f *tracedFleet) {
		f.run(3*time.Second, func(int) error { return errDown })
		f.wantDecision("retries_off", "svc", "evidence.reporters", "evidence.failures", "evidence.outcomes")
	})
}

func TestOutageWaitIsAnEvent(t *testing.T) {
	inTracedFleet(t, retry.Policy{BaseDelay: time.Second}, func(f *tracedFleet) {
		f.run(3*time.Second, func(int) error { return errDown })
		f.wantDecision("outage_wait", "", "wait", "evidence.reporters")
	})
}

func TestSharedPauseIsAnEvent(t *testing.T) {
	inTracedFleet(t, retry.Policy{MaxAttempts: 2}, func(f *tracedFleet) {
		end := time.Now().Add(5 * time.Second)
		f.run(3*time.Second, func(call int) error {
			switch left := time.Until(end); {
			case left <= 0 || call%5 != 0:
				return nil
			case call%len(f.policies) == 0: // The first member does not receive the pushback itself.
				return errDown
			default:
				return retry.After(errDown, left)
			}
		})
		f.wantDecision("shared_pause", "svc", "wait")
	})
}

func TestFleetTokensAreEvents(t *testing.T) {
	// With a MaxDelay, a retry without a token is denied at once instead of being deferred.
	inTracedFleet(t, retry.Policy{MaxAttempts: 10, MaxDelay: time.Second}, func(f *tracedFleet) {
		f.run(10*time.Second, func(call int) error {
			if call%3 == 0 { // There is no outage, but these calls want more retries than the fleet earns.
				return nil
			}
			return errDown
		})
		for _, kind := range []string{"token_granted", "token_denied"} {
			f.wantDecision(kind, "", "evidence.reporters")
			for _, e := range f.decisions(kind) {
				if !e.HasValue("murmuration.fleet.tokens") || !e.HasValue("murmuration.fleet.retry_rate") {
					f.tb.Fatalf("the event lacks the fleet's budget: %s", attrs(e.ToSlice()))
				}
			}
		}
	})
}
