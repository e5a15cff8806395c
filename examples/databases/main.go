// Command databases calls PostgreSQL and Redis as a service would, and keeps working when a server
// is replaced. There is one file to copy for each driver: sql.go for database/sql, pgx.go and
// redis.go. They share guard.go and connections.go.
//
//	go run . -postgres postgres://app@localhost/shop -redis redis://localhost:6379
//
// Insert a row first:
//
//	psql postgres://app@localhost/shop -c "CREATE TABLE orders (id int PRIMARY KEY, item text); INSERT INTO orders VALUES (7, 'tea')"
//	redis-cli HSET orders 7 tea
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"
)

// orders is the interface that all three clients implement.
type orders interface {
	Item(ctx context.Context, order int) (string, error)
}

func main() {
	postgres := flag.String("postgres", "", "`URL` of a PostgreSQL database")
	cache := flag.String("redis", "", "`URL` of a Redis server")
	flag.Parse()
	all, err := open(context.Background(), *postgres, *cache)
	if err != nil {
		log.Fatal(err)
	}
	if len(all) == 0 {
		log.Fatal("specify -postgres, -redis or both")
	}
	watch(all)
}

// open returns the clients of the given servers, by driver name.
func open(ctx context.Context, postgres, cache string) (map[string]orders, error) {
	all := map[string]orders{}
	if postgres != "" {
		bySQL, err := newSQLOrders(postgres)
		if err != nil {
			return nil, fmt.Errorf("-postgres: %w", err)
		}
		byPGX, err := newPGXOrders(ctx, postgres)
		if err != nil {
			return nil, fmt.Errorf("-postgres: %w", err)
		}
		all["database/sql"], all["pgx"] = bySQL, byPGX
	}
	if cache != "" {
		byRedis, err := newRedisOrders(cache)
		if err != nil {
			return nil, fmt.Errorf("-redis: %w", err)
		}
		all["go-redis"] = byRedis
	}
	return all, nil
}

// watch reads a row ten times per second with each client, and logs the failures.
func watch(all map[string]orders) {
	log.Print("reading row 7 ten times per second; only failures are logged")
	for range time.Tick(100 * time.Millisecond) {
		for name, o := range all {
			go func() {
				if _, err := o.Item(context.Background(), 7); err != nil {
					log.Printf("%s: %v", name, err)
				}
			}()
		}
	}
}
