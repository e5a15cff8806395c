package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// redisOrders reads from Redis with go-redis.
type redisOrders struct {
	client *redis.Client
	*guard
}

func newRedisOrders(cluster failover.Cluster, url string) (*redisOrders, error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	g, err := newGuard(cluster, "orders-redis")
	if err != nil {
		return nil, err
	}
	options.PoolSize, options.Dialer = maxConns, g.Dial
	options.ContextTimeoutEnabled = true // Otherwise go-redis ignores the attempt timeout.
	options.MaxRetries = -1              // The guard does the retries.
	return &redisOrders{redis.NewClient(options), g}, nil
}

// Item returns what was ordered.
func (o *redisOrders) Item(ctx context.Context, order int) (item string, err error) {
	err = o.do(ctx, func(ctx context.Context) (err error) {
		item, err = o.client.HGet(ctx, "orders", strconv.Itoa(order)).Result()
		if errors.Is(err, redis.Nil) {
			return retry.Permanent(breaker.Neutral(err)) // A missing key is not a failure of the server.
		}
		return err
	})
	return item, err
}
