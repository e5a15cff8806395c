package strategy

import (
	"context"
	"net/http"

	"github.com/cenkalti/backoff/v7"
	"github.com/hashicorp/go-retryablehttp"
	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// singleAttempt makes no retries.
type singleAttempt struct {
	*sender
	env  Env
	next func(i int) int // returns the endpoint of a call's i-th attempt
}

func newNone(_ context.Context, e Env) (Client, error) {
	c, err := newSingleAttempt(e)
	return &c, err
}

func newSingleAttempt(e Env) (singleAttempt, error) {
	w, err := newSender(&e)
	return singleAttempt{w, e, e.order()}, err
}

func (c *singleAttempt) Call(ctx context.Context) error { return c.once(ctx, c.env.Preferred) }
func (c *singleAttempt) AdmitRatio() float64            { return 1 }
func (c *singleAttempt) Close()                         { c.close() }

// schedule returns the retry settings of the other libraries, with the given jitter.
func (e *Env) schedule(jitter float64) peerclient.Retries {
	return peerclient.Retries{Attempts: e.attempts(), BaseDelay: baseDelay, MaxDelay: maxDelay, Jitter: jitter}
}

// withBackoff retries attempt with cenkalti/backoff; n counts from 0.
func (e *Env) withBackoff(ctx context.Context, attempt func(n int) error) error {
	n := 0
	return peerclient.Backoff(ctx, e.schedule(0.5), 2, func() error {
		n++
		return attempt(n - 1)
	})
}

// backoffClient retries with backoff and jitter, without a budget.
type backoffClient struct{ singleAttempt }

func newBackoff(_ context.Context, e Env) (Client, error) {
	c, err := newSingleAttempt(e)
	return &backoffClient{c}, err
}

func (c *backoffClient) Call(ctx context.Context) error {
	return c.env.withBackoff(ctx, func(n int) error { return c.once(ctx, c.next(n)) })
}

// retryableClient uses go-retryablehttp. The Timeout of its HTTP client is the attempt timeout.
type retryableClient struct {
	client *retryablehttp.Client
	idle   *http.Transport
	url    string
}

func newRetryable(_ context.Context, e Env) (Client, error) {
	c := &retryableClient{idle: testbed.NewTransport(maxIdleConns), url: e.Endpoints[e.Preferred].URL}
	c.client = peerclient.RetryableHTTP(&http.Client{Transport: recordingTransport{c.idle}, Timeout: AttemptTimeout}, e.schedule(0))
	next := e.order()
	c.client.RequestLogHook = func(_ retryablehttp.Logger, r *http.Request, n int) {
		r.URL.Host = e.Endpoints[next(n)].Addr
	}
	return c, nil
}

func (c *retryableClient) Call(ctx context.Context) error {
	req, err := retryablehttp.NewRequestWithContext(ctx, http.MethodGet, c.url+"/", nil)
	if err != nil {
		return err
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	return responseError(resp)
}

func (c *retryableClient) AdmitRatio() float64 { return 1 }
func (c *retryableClient) Close()              { c.idle.CloseIdleConnections() }

// gobreakerClient retries around a gobreaker for each endpoint.
type gobreakerClient struct {
	singleAttempt
	breakers []*gobreaker.CircuitBreaker[struct{}]
}

func newGobreaker(_ context.Context, e Env) (Client, error) {
	c, err := newSingleAttempt(e)
	return &gobreakerClient{c, newBreakers(len(e.Endpoints))}, err
}

func newBreakers(n int) (l []*gobreaker.CircuitBreaker[struct{}]) {
	for range n {
		l = append(l, gobreaker.NewCircuitBreaker[struct{}](gobreaker.Settings{
			Interval: breakerWindow, BucketPeriod: breakerWindow / 10, Timeout: openFor, MaxRequests: 3,
			ReadyToTrip: func(n gobreaker.Counts) bool {
				return n.ConsecutiveFailures >= 6 || peerclient.HalfFailed(n, minCalls)
			},
		}))
	}
	return l
}

func (c *gobreakerClient) Call(ctx context.Context) error {
	return c.env.withBackoff(ctx, func(n int) error {
		err := tryNearest(c.next, c.breakers, n, func(at int) error { return c.once(ctx, at) })
		if peerclient.Rejected(err) {
			return backoff.Permanent(err)
		}
		return err
	})
}

// tryNearest makes an attempt at the n-th nearest endpoint, or at the next one whose breaker admits
// it.
func tryNearest(next func(i int) int, l []*gobreaker.CircuitBreaker[struct{}], n int, attempt func(at int) error) error {
	var err error
	for i := range l {
		at := next(n + i)
		_, err = l[at].Execute(func() (struct{}, error) { return struct{}{}, attempt(at) })
		if !peerclient.Rejected(err) {
			return err
		}
	}
	return err
}

func (c *gobreakerClient) AdmitRatio() float64 { return admitRatio(c.breakers[c.env.Preferred]) }

func admitRatio(b *gobreaker.CircuitBreaker[struct{}]) float64 {
	if b.State() == gobreaker.StateClosed {
		return 1
	}
	return 0
}
