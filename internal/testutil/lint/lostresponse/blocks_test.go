package lostresponse

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// From docs/retries.md.

// ask may send the prompt twice, which changes nothing at a provider.
func ask(ctx context.Context, providers *failover.Group, prompt string, out io.Writer) error {
	ctx, responded := retry.WithStream(ctx)
	return providers.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
		// Each attempt needs a new request, because sending consumes the body.
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.URL+"/answers", strings.NewReader(prompt))
		if err != nil {
			return retry.Permanent(err)
		}
		resp, err := http.DefaultClient.Do(req) // or the SDK of the provider e
		if err == nil {
			defer resp.Body.Close()
		}
		if err := failoverhttp.CheckResponse(ctx, resp, err); err != nil {
			return err
		}
		if err := responded(ctx); err != nil {
			return err // The attempt has timed out, or has lost against its hedge.
		}
		_, err = io.Copy(out, resp.Body)
		return err
	})
}

// From docs/recipes.md.

var (
	orders = breaker.New("orders-db", breaker.Config{})
	policy = retry.Policy{
		KeepTrying:     true, // until the context ends, also through an open breaker
		AttemptTimeout: time.Second,
		Budget:         retry.NewBudget(retry.BudgetConfig{Service: "orders-db"}),
	}
)

func name(ctx context.Context, id int) (string, error) {
	return retry.Value(ctx, policy, func(ctx context.Context) (name string, err error) {
		err = orders.Do(ctx, func(ctx context.Context) (err error) {
			if name, err = find(ctx, id); errors.Is(err, sql.ErrNoRows) {
				return retry.Permanent(breaker.Neutral(err)) // the database is healthy, and a retry would not help
			}
			return err
		})
		return name, err
	})
}

// order waits while the breaker is open, but runs the write at most once.
func order(ctx context.Context, item string) error {
	ctx = retry.WithAttemptTimeout(ctx, 0) // a slow commit may finish
	return retry.Do(ctx, policy, func(ctx context.Context) error {
		return orders.Do(ctx, func(ctx context.Context) error {
			return retry.Permanent(insert(ctx, item)) // it may have been committed in spite of an error
		})
	})
}

// From docs/migration.md.

func newTransport(base http.RoundTripper, retryMax int, waitMin, waitMax time.Duration) (*failoverhttp.PerHost, error) {
	return failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{
		Retry:  retry.Policy{MaxAttempts: retryMax + 1, MinDelay: min(waitMin, waitMax), MaxDelay: waitMax, MaxRetryAfter: time.Hour},
		Queue:  failover.QueueConfig{MaxWait: 30 * time.Second},
		Budget: retry.BudgetConfig{Burst: 1000},
	}, Configure: func(_ string, t *failoverhttp.Transport) {
		t.RetryStatus = func(code int) bool { return code == 429 || code >= 500 && code != 501 }
		t.Resend = func(r *http.Request) bool { return r.Method == http.MethodPut || r.Method == http.MethodDelete }
	}})
}

func withBackoff[T any](ctx context.Context, operation func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute) // WithMaxElapsedTime
	defer cancel()
	return retry.Value(ctx, retry.Policy{
		KeepTrying:    true,                   // otherwise three attempts
		MinDelay:      250 * time.Millisecond, // half of InitialInterval
		MaxDelay:      time.Minute,            // MaxInterval
		MaxRetryAfter: 15 * time.Minute,
	}, operation)
}

func newFailsafeTransport(base http.RoundTripper) (*failoverhttp.PerHost, error) {
	return failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{
		Retry:  retry.Policy{MaxRetryAfter: time.Hour},
		Queue:  failover.QueueConfig{MaxWait: 30 * time.Second},
		Budget: retry.BudgetConfig{Burst: 1000},
	}})
}

// From docs/http.md.

func clientThatResends429(payments *failover.Group) *http.Client {
	// This server never returns 429 after doing the work.
	transport := failoverhttp.NewTransport(payments, nil).Only("payments.example")
	transport.ResendStatus = func(code int) bool { return code == http.StatusTooManyRequests }
	client := &http.Client{Transport: transport}
	return client
}

// From docs/circuit-breaker.md.

func sendSheddable(ctx context.Context, client *http.Client, req *http.Request) (*http.Response, error) {
	ctx = priority.With(ctx, priority.Sheddable) // suggestions: the page works without them
	resp, err := client.Do(req.WithContext(ctx))
	return resp, err
}

// From docs/quotas.md.

//nolint:ineffassign,wastedassign // the manual omits the checks of errors
func sendWithQuota(ctx context.Context, cluster *gossip.Cluster, req *http.Request) (*http.Response, error) {
	tokens, err := quota.New("llm/tokens", quota.Config{Cluster: cluster, Unit: "tokens"})
	client := &http.Client{Transport: quotahttp.NewTransport(nil, func(*http.Request) []*quota.Limiter {
		return []*quota.Limiter{tokens}
	})}

	ctx, cost := tokens.Expect(ctx, 600) // the estimated cost
	resp, err := client.Do(req.WithContext(ctx))
	cost.Settle(612) // the actual cost
	return resp, err
}
