package migration

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-retryablehttp"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// newExactTransport is newTransport with the changes that the page lists under "Exact attempts".
func newExactTransport(base http.RoundTripper, retryMax int, waitMin, waitMax time.Duration) (*failoverhttp.PerHost, error) {
	return failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{
		Retry:   retry.Policy{MaxAttempts: retryMax + 1, MinDelay: min(waitMin, waitMax), MaxDelay: waitMax, MaxRetryAfter: time.Hour},
		Queue:   failover.QueueConfig{MaxWait: -1},
		Breaker: breaker.Config{ConsecutiveFailures: -1, MinRequests: 1e9},
		Budget:  retry.BudgetConfig{Burst: 1000},
	}, Configure: func(_ string, t *failoverhttp.Transport) {
		t.RetryStatus = func(code int) bool { return code == 429 || code >= 500 && code != 501 }
		t.Resend = func(*http.Request) bool { return true }
	}})
}

const (
	shortWaitMin = time.Millisecond
	shortWaitMax = 5 * time.Millisecond

	// Failures without a status.
	brokenConnection  = -1
	refusedConnection = -2
)

// A countingTest is what the tests of a client of go-retryablehttp do: each call fails a number of
// times, and the test counts its attempts.
type countingTest struct {
	method             string
	failure            int // a status, brokenConnection or refusedConnection
	retryMax, failures int
}

func TestExactAttempts(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		for _, failure := range []int{404, 429, 500, 501, 502, 503, brokenConnection, refusedConnection} {
			for _, n := range [][2]int{{0, 1}, {3, 3}, {3, 4}, {12, 12}, {12, 13}} {
				c := countingTest{method: method, failure: failure, retryMax: n[0], failures: n[1]}
				old := c.run(t, func(base http.RoundTripper) http.RoundTripper {
					client := retryablehttp.NewClient()
					client.HTTPClient.Transport = base
					client.Logger = nil
					client.RetryMax, client.RetryWaitMin, client.RetryWaitMax = c.retryMax, shortWaitMin, shortWaitMax
					return client.StandardClient().Transport
				})
				ours := c.run(t, func(base http.RoundTripper) http.RoundTripper {
					return must(newExactTransport(base, c.retryMax, shortWaitMin, shortWaitMax))
				})
				if ours != old {
					t.Errorf("%+v: the calls have\n%swant those of go-retryablehttp:\n%s", c, ours, old)
				}
			}
		}
	}
}

// run makes enough calls through one client to open a default breaker, and describes each in a line.
func (c countingTest) run(t *testing.T, wrap func(base http.RoundTripper) http.RoundTripper) string {
	const calls, body = 4, "amount=5"
	var results strings.Builder
	virtualtime.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		fails := func() bool { return attempts.Load() <= int64(c.failures) }
		inMemory := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got, _ := io.ReadAll(r.Body); string(got) != body {
				t.Errorf("%+v: the server has got the body %q; want %q", c, got, body)
			}
			if !fails() {
				return
			}
			if c.failure == brokenConnection {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(c.failure)
		})).Client().Transport.(*http.Transport)

		// Each attempt dials once, because no connection is kept.
		transport := wrap(&http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			attempts.Add(1)
			if c.failure == refusedConnection && fails() {
				return nil, errRefused
			}
			return inMemory.DialContext(ctx, network, addr)
		}})
		for range calls {
			attempts.Store(0)
			start := time.Now()
			err := send(transport, must(http.NewRequestWithContext(t.Context(), c.method, "http://"+address, strings.NewReader(body))))
			prompt := time.Since(start) <= time.Duration(c.retryMax)*shortWaitMax
			fmt.Fprintf(&results, "%d attempts, success: %t, prompt: %t\n", attempts.Load(), err == nil, prompt)
		}
	})
	return results.String()
}
