package strategy

import (
	"context"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
)

// pair is a common setup: one gobreaker around the retries of go-retryablehttp.
type pair struct {
	Client
	breaker *gobreaker.CircuitBreaker[struct{}]
}

func newPair(ctx context.Context, e Env) (Client, error) {
	c, err := newRetryable(ctx, e)
	return &pair{c, gobreaker.NewCircuitBreaker[struct{}](gobreaker.Settings{
		Interval: breakerWindow, BucketPeriod: breakerWindow / 10, Timeout: pairOpenFor,
		ReadyToTrip: func(n gobreaker.Counts) bool { return peerclient.HalfFailed(n, 20) },
	})}, err
}

func (c *pair) Call(ctx context.Context) error {
	_, err := c.breaker.Execute(func() (struct{}, error) { return struct{}{}, c.Client.Call(ctx) })
	return err
}

func (c *pair) AdmitRatio() float64 { return admitRatio(c.breaker) }
