package main

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// TestClientsUseTheCluster checks that the cluster knows each database, which it could otherwise not
// name as a root cause. The clients do not connect before their first call.
func TestClientsUseTheCluster(t *testing.T) {
	cluster, err := gossip.Join(t.Context(), gossip.Config{Cluster: "test", Bind: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cluster.Close() })
	if _, err := open(t.Context(), cluster, "postgres://app@127.0.0.1/shop", "redis://127.0.0.1"); err != nil {
		t.Fatal(err)
	}
	var services []string
	for _, e := range diagnostics.Of(cluster).Endpoints() {
		services = append(services, e.Service)
	}
	slices.Sort(services)
	if want := []string{"orders-pgx", "orders-redis", "orders-sql"}; !slices.Equal(services, want) {
		t.Errorf("the cluster knows %q, want %q", services, want)
	}
}
