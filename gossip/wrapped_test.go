package gossip_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck/checklink"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func joinShop(t *testing.T) *gossip.Cluster {
	return live.Join(t, 1, gossip.Config{Cluster: "shop", Keys: [][]byte{[]byte("0123456789abcdefghijklmnopqrstuv")}})[0]
}

func has[T coord.Member](c coord.Cluster) bool {
	_, ok := coord.As[T](c)
	return ok
}

// TestWrappedCluster checks that a type that embeds a Cluster has all its features, and that one
// that embeds only the interface still shares its services.
func TestWrappedCluster(t *testing.T) {
	type app struct{ *gossip.Cluster }
	for name, tc := range map[string]struct {
		wrap               func(*gossip.Cluster) failover.Cluster
		services, features bool
	}{
		"plain":       {func(c *gossip.Cluster) failover.Cluster { return c }, true, true},
		"pointer":     {func(c *gossip.Cluster) failover.Cluster { return app{c} }, true, true},
		"nested":      {func(c *gossip.Cluster) failover.Cluster { return &struct{ app }{app{c}} }, true, true},
		"value":       {func(c *gossip.Cluster) failover.Cluster { return &struct{ gossip.Cluster }{*c} }, true, true},
		"interface":   {func(c *gossip.Cluster) failover.Cluster { return struct{ failover.Cluster }{c} }, true, false},
		"nil cluster": {func(*gossip.Cluster) failover.Cluster { return app{} }, false, false},
		"nil wrapper": {func(*gossip.Cluster) failover.Cluster { return (*app)(nil) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := joinShop(t)
			wrapped := tc.wrap(c)
			g, err := failover.New("db", failover.Config{
				Cluster: wrapped, Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}}, ActivePassive: &failover.ActivePassive{TwoWay: true},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			limiter, err := quota.New("provider", quota.Config{Cluster: wrapped})
			if err != nil {
				t.Fatal(err)
			}
			defer limiter.Close()
			if got := len(c.Services()) == 1; got != tc.services {
				t.Errorf("shares the service: %v, want %v", got, tc.services)
			}
			for feature, got := range map[string]bool{
				"quotas":                              has[quotaqueue.Cluster](wrapped),
				"switchover":                          len(diagnostics.Of(c).Active()) == 1,
				"eviction, subsets and health checks": has[upstream.Keeper](wrapped) && has[subset.Cluster](wrapped) && has[checklink.Cluster](wrapped),
			} {
				if got != tc.features {
					t.Errorf("has %s: %v, want %v", feature, got, tc.features)
				}
			}
		})
	}
}
