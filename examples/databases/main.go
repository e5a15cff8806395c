// Command databases calls PostgreSQL and Redis as a service would, and keeps working when a server
// is replaced. There is one file to copy for each driver: sql.go for database/sql, pgx.go and
// redis.go. They share guard.go and connections.go.
//
//	go run . -postgres postgres://app@localhost/shop -redis redis://localhost:6379 -interval 100ms
//
// Insert a row first:
//
//	psql postgres://app@localhost/shop -c "CREATE TABLE orders (id int PRIMARY KEY, item text); INSERT INTO orders VALUES (7, 'tea')"
//	redis-cli HSET orders 7 tea
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"sync"

	"github.com/murmuration-go/murmuration/examples/databases/internal/replica"
	"github.com/murmuration-go/murmuration/gossip"
)

var (
	postgresFlag = flag.String("postgres", "", "`URL` of a PostgreSQL database")
	redisFlag    = flag.String("redis", "", "`URL` of a Redis server")
)

// orders is the interface that all three clients implement.
type orders interface {
	Item(ctx context.Context, order int) (string, error)
}

func main() { replica.Main("databases-example", run) }

// run reads a row with each client at every interval, and logs the failures.
func run(ctx context.Context, cluster *gossip.Cluster) error {
	all, err := open(ctx, cluster, *postgresFlag, *redisFlag)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return errors.New("specify -postgres, -redis or both")
	}
	slog.Info("reading row 7; only failures are logged")
	var clients sync.WaitGroup
	for driver, o := range all {
		read := func() {
			if _, err := o.Item(context.WithoutCancel(ctx), 7); err != nil {
				slog.Error("the read failed", "driver", driver, "error", err)
			}
		}
		clients.Go(func() { replica.Repeat(ctx, read) })
	}
	clients.Wait()
	return nil
}

// open returns the clients of the given servers, by driver name.
func open(ctx context.Context, cluster *gossip.Cluster, postgres, cache string) (map[string]orders, error) {
	all := map[string]orders{}
	if postgres != "" {
		bySQL, err := newSQLOrders(cluster, postgres)
		if err != nil {
			return nil, fmt.Errorf("-postgres: %w", err)
		}
		byPGX, err := newPGXOrders(ctx, cluster, postgres)
		if err != nil {
			return nil, fmt.Errorf("-postgres: %w", err)
		}
		all["database/sql"], all["pgx"] = bySQL, byPGX
	}
	if cache != "" {
		byRedis, err := newRedisOrders(cluster, cache)
		if err != nil {
			return nil, fmt.Errorf("-redis: %w", err)
		}
		all["go-redis"] = byRedis
	}
	return all, nil
}
