package scenarios

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

func TestRetriesAreDeferredOnlyIfCallsMayWait(t *testing.T) {
	for name, test := range map[string]struct {
		config           failover.Config
		failFast, defers bool
	}{
		"default":  {defers: true},
		"FailFast": {failFast: true},
		"Await":    {config: failover.Config{Await: -1}},
		"MaxWait":  {config: failover.Config{Queue: failover.QueueConfig{MaxWait: -1}}},
	} {
		t.Run(name, func(t *testing.T) {
			var deferred atomic.Bool
			test.config.Retry.MaxAttempts = 3
			test.config.Retry.Hooks.Decided = func(_ context.Context, d retry.Decision) {
				if d.Kind == inspect.DecisionOutageWait {
					deferred.Store(true)
				}
			}
			test.config.Retry.Hooks.Queued = func(context.Context, string, inspect.QueueWait) { deferred.Store(true) }
			newClient := func(t testing.TB, service string, member *gossip.Cluster) replicaClient {
				client := groupClient(test.config)(t, service, member)
				return func(ctx context.Context, send func(context.Context) error) error {
					if test.failFast {
						ctx = retry.WithFailFast(ctx)
					}
					return client(ctx, send)
				}
			}
			inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
				meanLoss(t, members, newClient, 2, shortOutageOf("hang"))
			})
			if got := deferred.Load(); got != test.defers {
				t.Errorf("a retry was deferred: %v, want %v", got, test.defers)
			}
		})
	}
}

// heldResponse stands for the response of a failed attempt.
type heldResponse struct{ released atomic.Bool }

func (r *heldResponse) Release() { r.released.Store(true) }

// deferredCall is a fleet in an outage, in which a call of the first member awaits the recovery.
type deferredCall struct {
	*fleetLoad
	member *gossip.Cluster
	cancel context.CancelFunc
	result chan error
}

func startDeferredCall(t testing.TB, members []*gossip.Cluster) *deferredCall {
	ctx, cancel := context.WithCancel(retry.WithAttemptTimeout(t.Context(), 4*time.Second))
	c := &deferredCall{newFleetLoad(t, members, failover.Config{Retry: retry.Policy{MaxAttempts: 3}}), members[0], cancel, make(chan error, 1)}
	c.run(fleetWarmUp)
	c.fault.Store(new(serverFaults["hang"]))
	var response heldResponse
	c.pending.Go(func() {
		c.result <- c.groups[0].Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			if e.Name != "a" {
				return nil
			}
			return attempts.Mark{Holder: &response}.On(serverFaults["hang"](ctx))
		})
	})
	if c.run(5 * time.Second); len(c.result) > 0 || !response.released.Load() {
		t.Errorf("a second after its timeout, the call should be waiting without its response")
	}
	return c
}

func TestDeferralEndsWhenWaitingCannotHelp(t *testing.T) {
	testenv.ThoroughOnly(t)
	override := func(kind inspect.OverrideKind) func(*deferredCall) error {
		return func(c *deferredCall) error {
			signed, err := gossip.SignOverride(fleetOperator, "fleet", gossip.Override{
				Kind: kind, Service: "payments", Author: "operator", Reason: "test", Issued: time.Now(), Expires: time.Now().Add(time.Hour),
			})
			if err == nil {
				_, err = c.member.PlaceOverride(signed)
			}
			return err
		}
	}
	for name, event := range map[string]func(*deferredCall) error{
		"cancel": func(c *deferredCall) error { c.cancel(); return nil },
		"close":  func(c *deferredCall) error { return c.groups[0].Close() },
		"update": func(c *deferredCall) error {
			c.fault.Store(nil) // the new endpoint serves the other calls too
			return c.groups[0].Update([]failover.Endpoint{{Name: "b"}})
		},
		"retries off": override(gossip.RetriesOff),
		"force open":  override(gossip.ForceOpen),
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
				c := startDeferredCall(t, members)
				defer c.pending.Wait()
				if err := event(c); err != nil {
					t.Fatal(err)
				}
				if c.run(3 * time.Second); len(c.result) == 0 {
					t.Fatal("the call is still waiting")
				}
				if err := <-c.result; (err == nil) != (name == "update") {
					t.Errorf("the call has returned %v", err)
				}
			})
		})
	}
}
