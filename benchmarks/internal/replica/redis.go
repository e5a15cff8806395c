//go:build !noredis

package main

import (
	"fmt"
	"net/http"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A redisLimiter is a transport that takes a token from redis_rate before each request.
type redisLimiter struct {
	limiter  *redis_rate.Limiter
	limit    redis_rate.Limit
	failOpen bool // while Redis is unavailable, send requests instead of failing them
	base     http.RoundTripper
}

func newRedisLimiter(s *settings, base http.RoundTripper) (http.RoundTripper, error) {
	return &redisLimiter{
		limiter:  redis_rate.NewLimiter(redis.NewClient(&redis.Options{Addr: s.redis, ContextTimeoutEnabled: true})),
		limit:    redis_rate.Limit{Rate: int(s.limit), Burst: int(s.burst), Period: time.Second},
		failOpen: s.limiter == "store-open",
		base:     base,
	}, nil
}

// RoundTrip implements http.RoundTripper.
func (l *redisLimiter) RoundTrip(req *http.Request) (*http.Response, error) {
	for ctx := req.Context(); ; {
		result, err := l.limiter.Allow(ctx, "vendor", l.limit)
		switch {
		case err != nil && !l.failOpen:
			return nil, fmt.Errorf("rate limit store unavailable: %w", err)
		case err != nil || result.Allowed > 0:
			return l.base.RoundTrip(req)
		}
		if err := testbed.Sleep(ctx, result.RetryAfter); err != nil {
			return nil, err
		}
	}
}
