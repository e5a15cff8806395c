// Command postgres is one replica of a service that writes to a PostgreSQL primary with a standby.
// All replicas follow a promotion, and do not return to the old primary. See ../README.md.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"log/slog"

	"github.com/murmuration-go/murmuration/examples/databases/internal/replica"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
)

var (
	primary = flag.String("primary", "", "`URL` of the primary PostgreSQL server")
	standby = flag.String("standby", "", "`URL` of the standby PostgreSQL server")
)

func main() { replica.Main("postgres-example", run, primary, standby) }

func run(ctx context.Context, cluster *gossip.Cluster) error {
	db, err := open(ctx, cluster, []failover.Endpoint{{Name: "primary", URL: *primary}, {Name: "standby", URL: *standby}})
	if err != nil {
		return err
	}
	defer db.Close()
	slog.Info("started", "address", cluster.Addr())

	replica.Repeat(ctx, func() {
		slog.Info("call", "error", placeOrder(db, "book"), "replicas", len(cluster.Members()))
	})
	return nil
}

// placeOrder stores an order. Its key is chosen before the first attempt, so a retry adds no row.
func placeOrder(db *database, item string) error {
	ctx, cancel := context.WithTimeout(context.Background(), maxOutage) // A shorter deadline would end the wait early.
	defer cancel()
	return db.Exec(ctx, repeatable, `INSERT INTO orders (id, item) VALUES ($1, $2) ON CONFLICT (id) DO NOTHING`, rand.Text(), item)
}
