// Command postgres is one replica of a service that writes to a PostgreSQL primary with a standby.
// All replicas follow a promotion, and do not return to the old primary. See ../README.md.
package main

import (
	"context"
	"crypto/rand"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
)

var (
	primary  = flag.String("primary", "", "`URL` of the primary PostgreSQL server")
	standby  = flag.String("standby", "", "`URL` of the standby PostgreSQL server")
	bind     = flag.String("bind", "127.0.0.1:0", "`host:port` on which this replica gossips")
	seeds    = flag.String("seeds", "", "gossip `addresses` of other replicas, separated by commas")
	interval = flag.Duration("interval", 500*time.Millisecond, "time between two writes")
)

func main() {
	if flag.Parse(); *primary == "" || *standby == "" || *interval <= 0 {
		flag.Usage()
		os.Exit(2)
	}
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	if err := run(); err != nil {
		slog.Error("cannot start", "error", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	config := gossip.Config{Cluster: "postgres-example", Bind: *bind}
	if *seeds != "" {
		config.Seeds = strings.Split(*seeds, ",")
	}
	if err := config.FromEnvironment(); err != nil { // Beyond loopback, set GOSSIP_KEY_FILE.
		return err
	}
	cluster, err := gossip.Join(ctx, config)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		_ = cluster.Leave(ctx) // Another replica then takes over the health checks at once.
		_ = cluster.Close()
	}()

	db, err := open(ctx, cluster, []failover.Endpoint{{Name: "primary", URL: *primary}, {Name: "standby", URL: *standby}})
	if err != nil {
		return err
	}
	defer db.Close()
	slog.Info("started", "address", cluster.Addr())

	var calls sync.WaitGroup
	defer calls.Wait()
	for tick := time.Tick(*interval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			calls.Go(func() {
				slog.Info("call", "error", placeOrder(db, "book"), "replicas", len(cluster.Members()))
			})
		}
	}
}

// placeOrder stores an order. Its key is chosen before the first attempt, so a retry adds no row.
func placeOrder(db *database, item string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second) // It outlasts a switch.
	defer cancel()
	return db.Exec(ctx, repeatable, `INSERT INTO orders (id, item) VALUES ($1, $2) ON CONFLICT (id) DO NOTHING`, rand.Text(), item)
}
