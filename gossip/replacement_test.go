package gossip_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// groupOfPods returns a group of the service "stock" with n pods.
func groupOfPods(t testing.TB, c failover.Config, prefix string, n int) *failover.Group {
	t.Helper()
	for i := range n {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: fmt.Sprint(prefix, i)})
	}
	g, err := failover.New("stock", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// A group in shadow mode holds most slots. When it is closed, an override that is already in force
// reaches all pods of its replacement, and a breaker that had no slot either.
func TestOverridesReachAReplacement(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	config := gossip.Config{Cluster: "shop", Operators: []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}}
	live.InFleet(t, 1, config, func(t testing.TB, members []*gossip.Cluster) {
		c := members[0]
		signed, err := gossip.SignOverride(key, "shop", gossip.Override{
			Kind: gossip.ForceOpen, Service: "stock", Author: "kim", Reason: "maintenance", Issued: time.Now(), Expires: time.Now().Add(time.Hour),
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.PlaceOverride(signed); err != nil {
			t.Fatal(err)
		}
		old := groupOfPods(t, failover.Config{Cluster: c, Shadow: true}, "old-", 50)
		next := groupOfPods(t, failover.Config{Cluster: c}, "new-", 50)
		single := breaker.New("single", breaker.Config{Cluster: c, Service: "stock"})
		sent := func() (n int) {
			time.Sleep(time.Second)
			ctx := retry.WithFailFast(t.Context())
			for range 100 {
				_ = next.Do(ctx, func(context.Context, failover.Endpoint) error { n++; return nil })
				_ = single.Do(ctx, func(context.Context) error { n++; return nil })
			}
			return n
		}
		if n := sent(); n != 200 {
			t.Errorf("%d of 200 calls are sent in shadow mode", n)
		}
		_ = old.Close()
		if n := sent(); n != 0 {
			t.Errorf("%d calls ignore the override", n)
		}
	})
}

func TestABreakerKeepsItsStateWhenItGetsASlot(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		old := groupOfPods(t, failover.Config{Cluster: members[0]}, "old-", failover.MaxEndpoints)
		b := breaker.New("single", breaker.Config{Cluster: members[0], Service: "stock", ConsecutiveFailures: 1, OpenTimeout: time.Hour})
		_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })
		_ = old.Close()
		time.Sleep(time.Minute)
		if n := len(upstream.Resolve(members[0], "stock").Endpoints()); n != 1 {
			t.Errorf("the cluster tracks %d endpoints, want 1", n)
		}
		if state := b.Status().State; state != breaker.Open {
			t.Errorf("the breaker is %v", state)
		}
	})
}

func TestRetryDoReportsAgainAfterAGroupIsClosed(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		p := retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{Cluster: members[0], Service: "stock"})}
		g := groupOfPods(t, failover.Config{Cluster: members[0]}, "pod-", 2)
		succeed := func(context.Context) error { return nil }
		_ = retry.Do(t.Context(), p, succeed)
		_ = g.Close()
		time.Sleep(time.Minute)
		_ = retry.Do(t.Context(), p, succeed)
		if n := len(upstream.Resolve(members[0], "stock").Endpoints()); n != 1 {
			t.Errorf("the service has %d endpoints, want the implicit one", n)
		}
	})
}
