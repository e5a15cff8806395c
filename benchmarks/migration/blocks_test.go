package migration

import (
	"context"
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// The rest of this file is the Go blocks of docs/migration.md, in their order.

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

func newBreaker(name string) *breaker.Breaker {
	return breaker.New(name, breaker.Config{ConsecutiveFailures: 6, MinRequests: -1})
}

func newFailsafeTransport(base http.RoundTripper) (*failoverhttp.PerHost, error) {
	return failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{
		Retry:  retry.Policy{MaxRetryAfter: time.Hour},
		Queue:  failover.QueueConfig{MaxWait: 30 * time.Second},
		Budget: retry.BudgetConfig{Burst: 1000},
	}})
}

func dial(target string, maxAttempts int, initialBackoff, maxBackoff time.Duration, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	group, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "payments"}},
		Retry: retry.Policy{MaxAttempts: maxAttempts, MinDelay: initialBackoff, MaxDelay: maxBackoff, MaxRetryAfter: time.Hour},
		Queue: failover.QueueConfig{MaxWait: 30 * time.Second}, Budget: retry.BudgetConfig{Burst: 1000},
	})
	if err != nil {
		return nil, err
	}
	return grpc.NewClient(target, append(failovergrpc.DialOptions(group), opts...)...)
}
