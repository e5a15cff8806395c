// Package peerclient configures the other libraries that the benchmarks run. Each benchmark passes
// its own settings.
package peerclient

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
	"github.com/hashicorp/go-retryablehttp"
	"github.com/sony/gobreaker/v2"
)

// Unlimited is a number of attempts that no call reaches before its deadline.
const Unlimited = math.MaxInt

// Retries is a schedule of retries with exponential backoff.
type Retries struct {
	Attempts  int           // of each call, including the first
	BaseDelay time.Duration // before the first retry
	MaxDelay  time.Duration // before jitter is applied
	Jitter    float64       // largest deviation from a delay, as a fraction of it; 0 for none
}

// RetryableHTTP returns a client of go-retryablehttp that sends with base and logs nothing.
func RetryableHTTP(base *http.Client, r Retries) *retryablehttp.Client {
	c := retryablehttp.NewClient()
	c.HTTPClient = base
	c.Logger = nil
	c.RetryMax = r.Attempts - 1
	c.RetryWaitMin = r.BaseDelay
	c.RetryWaitMax = r.MaxDelay
	if r.Jitter > 0 {
		c.Backoff = func(least, most time.Duration, attempt int, resp *http.Response) time.Duration {
			delay := retryablehttp.DefaultBackoff(least, most, attempt, resp)
			return time.Duration(float64(delay) * (1 + r.Jitter*(2*rand.Float64()-1)))
		}
	}
	return c
}

// Failsafe returns a builder of failsafe-go's retry policy, to which the caller may add options.
func Failsafe(r Retries) retrypolicy.Builder[any] {
	return retrypolicy.NewBuilder[any]().
		WithMaxAttempts(r.Attempts).
		WithBackoff(r.BaseDelay, r.MaxDelay).
		WithJitterFactor(r.Jitter)
}

// Backoff makes a call with cenkalti/backoff. Each delay is multiplier times the previous one.
func Backoff(ctx context.Context, r Retries, multiplier float64, attempt func() error) error {
	delays := &backoff.ExponentialBackOff{
		InitialInterval:     r.BaseDelay,
		MaxInterval:         r.MaxDelay,
		Multiplier:          multiplier,
		RandomizationFactor: r.Jitter,
	}
	operation := func() (struct{}, error) { return struct{}{}, attempt() }
	_, err := backoff.Retry(ctx, operation, backoff.WithBackOff(delays), backoff.WithMaxTries(uint(r.Attempts)))
	return backoff.LastError(err)
}

// HalfFailed reports whether a gobreaker has seen at least minCalls calls complete, of which half or
// more have failed.
func HalfFailed(n gobreaker.Counts, minCalls uint32) bool {
	completed := n.TotalSuccesses + n.TotalFailures
	return completed >= minCalls && 2*n.TotalFailures >= completed
}

// Rejected reports whether err is the rejection of a call by a gobreaker.
func Rejected(err error) bool {
	return errors.Is(err, gobreaker.ErrOpenState) || errors.Is(err, gobreaker.ErrTooManyRequests)
}
