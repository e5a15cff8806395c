package retryhttp_test

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

const (
	clientTimeout = 2 * time.Second
	ownTimeout    = 30 * time.Second
)

// A runner makes a call of the library, whose function is fn.
type runner func(t *testing.T, ctx context.Context, fn func(context.Context))

func internalGroup(t *testing.T) *failover.Group {
	g, err := failover.New("next", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://next", Internal: true}}})
	if err != nil {
		t.Error(err)
	}
	return g
}

var runners = map[string]runner{
	"retry.Do": func(_ *testing.T, ctx context.Context, fn func(context.Context)) {
		_ = retry.Do(ctx, retry.Policy{}, func(ctx context.Context) error { fn(ctx); return nil })
	},
	"an AttemptTimeout": func(_ *testing.T, ctx context.Context, fn func(context.Context)) {
		_ = retry.Do(ctx, retry.Policy{AttemptTimeout: 24 * time.Hour}, func(ctx context.Context) error { fn(ctx); return nil })
	},
	"Breaker.Do": func(_ *testing.T, ctx context.Context, fn func(context.Context)) {
		b := breaker.New("next", breaker.Config{})
		_ = b.Do(ctx, func(ctx context.Context) error { fn(ctx); return nil })
	},
	"Group.Do": func(t *testing.T, ctx context.Context, fn func(context.Context)) {
		g := internalGroup(t)
		defer g.Close()
		_ = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { fn(ctx); return nil })
	},
	"a Transport": func(t *testing.T, ctx context.Context, fn func(context.Context)) {
		g := internalGroup(t)
		defer g.Close()
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://next/", nil)
		_, _ = failoverhttp.NewTransport(g, baseFunc(func(r *http.Request) (*http.Response, error) {
			fn(r.Context())
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		})).RoundTrip(req)
	},
	"a quota": func(_ *testing.T, ctx context.Context, fn func(context.Context)) {
		call, _ := quota.Begin(ctx)
		defer call.Cancel()
		fn(call.Context())
	},
	"lastgood": func(_ *testing.T, ctx context.Context, fn func(context.Context)) {
		cache, _ := lastgood.New(func(ctx context.Context, _ int) (int, error) { fn(ctx); return 0, nil }, lastgood.Config{})
		_, _, _ = cache.Get(ctx, 1)
	},
}

type baseFunc func(*http.Request) (*http.Response, error)

func (f baseFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// lifetime returns after how long ctx ends, or an hour if it does not.
func lifetime(ctx context.Context) time.Duration {
	began := time.Now()
	select {
	case <-ctx.Done():
	case <-time.After(time.Hour):
	}
	return time.Since(began)
}

func TestOwnTimeoutHoldsAfterTheResponseHasBegun(t *testing.T) {
	check := func(name string, run runner) {
		within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
			run(t, ctx, func(ctx context.Context) {
				ctx, cancel := context.WithTimeout(retry.WithFailFast(ctx), ownTimeout)
				defer cancel()
				w.WriteHeader(http.StatusOK)
				if got := lifetime(ctx); got != ownTimeout {
					t.Errorf("%s: the context ends after %v, want %v", name, got, ownTimeout)
				}
			})
		}, "2000")
	}
	check("the handler", func(_ *testing.T, ctx context.Context, fn func(context.Context)) { fn(ctx) })
	for name, run := range runners {
		check(name, run)
	}
}

func TestAttemptTimeoutHoldsAfterTheResponseHasBegun(t *testing.T) {
	within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
		_ = retry.Do(ctx, retry.Policy{AttemptTimeout: ownTimeout}, func(ctx context.Context) error {
			ctx.Done() // creates the timer
			w.WriteHeader(http.StatusOK)
			if got := lifetime(ctx); got != ownTimeout {
				t.Errorf("the attempt ends after %v, want %v", got, ownTimeout)
			}
			return nil
		})
	}, "2000")
}

func TestStreamInACallOutlastsTheClientTimeout(t *testing.T) {
	for name, run := range runners {
		within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
			run(t, ctx, func(ctx context.Context) {
				if until, ok := ctx.Deadline(); ok && time.Until(until) <= clientTimeout {
					t.Errorf("%s: the context reports a deadline that it does not keep", name) // gRPC would send it.
				}
				w.WriteHeader(http.StatusOK)
				if got := lifetime(ctx); got != time.Hour {
					t.Errorf("%s: the context ends after %v", name, got)
				}
			})
		}, "2000")
	}
}

func TestCallsSeeTheEarliestDeadline(t *testing.T) {
	for what, tc := range map[string]struct {
		detach    bool
		own, want time.Duration
	}{
		"a longer timeout":  {own: ownTimeout, want: clientTimeout},
		"a shorter timeout": {own: time.Second, want: time.Second},
		"detached work":     {detach: true, own: ownTimeout, want: ownTimeout},
	} {
		for name, run := range runners {
			within(t, 0, func(_ http.ResponseWriter, ctx context.Context) {
				if tc.detach {
					ctx = context.WithoutCancel(ctx)
				}
				ctx, cancel := context.WithTimeout(ctx, tc.own)
				defer cancel()
				var got time.Duration
				run(t, ctx, func(ctx context.Context) {
					until, _ := retry.Deadline(ctx)
					got = time.Until(until)
				})
				if got != tc.want {
					t.Errorf("%s, %s: the deadline is in %v, want %v", name, what, got, tc.want)
				}
			}, "2000")
		}
	}
}

func TestSetPassesOnTheClientTimeout(t *testing.T) {
	within(t, time.Minute, func(_ http.ResponseWriter, ctx context.Context) {
		h := http.Header{}
		retryhttp.Set(ctx, h)
		if got := h.Get(retryhttp.Timeout); got != "1950" {
			t.Errorf("the next service is told %q", got)
		}
	}, "2000")
}

// An http.Client also omits its timer behind an earlier deadline, if it knows its transport.
func TestTimeoutOfAnHTTPClientInACallHolds(t *testing.T) {
	within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
		var got time.Duration
		client := http.Client{Timeout: ownTimeout, Transport: &http.Transport{Proxy: func(r *http.Request) (*url.URL, error) {
			w.WriteHeader(http.StatusOK)
			got = lifetime(r.Context())
			return nil, errors.New("nothing is dialed")
		}}}
		runners["retry.Do"](t, ctx, func(ctx context.Context) {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1/", nil)
			_, _ = client.Do(req)
		})
		if got != ownTimeout {
			t.Errorf("the request ends after %v, want %v", got, ownTimeout)
		}
	}, "2000")
}

func TestCallWithTheContextOfTheRequestDoesNotAllocate(t *testing.T) {
	within(t, 0, func(_ http.ResponseWriter, ctx context.Context) {
		call := func() { _ = retry.Do(ctx, retry.Policy{}, func(context.Context) error { return nil }) }
		if n := testing.AllocsPerRun(100, call); n > 0 {
			t.Errorf("%v allocations", n)
		}
	}, "2000")
}
