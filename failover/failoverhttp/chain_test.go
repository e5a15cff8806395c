package failoverhttp_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

const attemptsATier = 3

// chain is three servers in a row. A client calls the first server, the first calls the second,
// and the second calls the last, which fails every request. The client and the first two servers
// retry.
type chain struct {
	arrived [3]atomic.Int64 // requests at each tier
	call    func() *http.Response
}

// newChain creates a chain. Its clients use the RoundTripper that transport returns for a URL, and
// its servers use the handler that wrap returns. Each tier gets its own, as if it were a separate
// process.
func newChain(t *testing.T, transport func(url string) http.RoundTripper, wrap func(http.Handler) http.Handler) *chain {
	t.Helper()
	c := new(chain)
	next := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }
	for tier := 2; tier >= 0; tier-- {
		serve := next
		srv := httptest.NewServer(wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			c.arrived[tier].Add(1)
			serve(w, r)
		})))
		t.Cleanup(srv.Close)
		client := &http.Client{Transport: transport(srv.URL)}
		next = func(w http.ResponseWriter, r *http.Request) {
			req := request(t, "GET", srv.URL, "").WithContext(r.Context())
			resp, err := client.Do(req)
			if err != nil {
				t.Error(err)
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			defer resp.Body.Close()
			_, _ = io.Copy(io.Discard, resp.Body)
			w.WriteHeader(resp.StatusCode)
		}
	}
	c.call = func() *http.Response {
		w := httptest.NewRecorder()
		next(w, httptest.NewRequest(http.MethodGet, "/", nil))
		return w.Result()
	}
	return c
}

// amplification makes calls, and returns how many attempts the last tier gets for each call.
func (c *chain) amplification(t *testing.T, name string, calls int) float64 {
	t.Helper()
	for range calls {
		if resp := c.call(); resp.StatusCode != http.StatusServiceUnavailable {
			t.Fatalf("%s: a call ended with %d", name, resp.StatusCode)
		}
	}
	x := float64(c.arrived[2].Load()) / float64(calls)
	t.Logf("| %s | %d | %d, %d, %d | %.2f x calls |", name, calls, c.arrived[0].Load(), c.arrived[1].Load(), c.arrived[2].Load(), x)
	return x
}

// plainly makes up to three attempts, whatever happens in other tiers, as most clients do.
func plainly(base http.RoundTripper) http.RoundTripper {
	return stub(func(r *http.Request) (resp *http.Response, err error) {
		for n := range attemptsATier {
			resp, err = base.RoundTrip(r)
			if err != nil || resp.StatusCode < 500 || n == attemptsATier-1 {
				return resp, err
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
		}
		return resp, err
	})
}

// TestThreeTiers measures retry amplification. If each of three tiers makes three attempts, a dead
// last server gets 27 attempts for each call. With retry budgets it gets 1.1^3, and a few more at
// first, because each budget starts with 11 retries. If the tiers cooperate it gets about 1.1: only
// the tier next to the dead server retries, and signals to the others that a retry is useless. The
// breakers are kept closed, because they would soon stop most of these attempts.
func TestThreeTiers(t *testing.T) {
	testenv.ParallelCPUBound(t)
	const calls = 1000
	base := new(http.Transport)
	t.Cleanup(base.CloseIdleConnections)
	bare := func(h http.Handler) http.Handler { return h }
	budgeted := func(internal bool) func(string) http.RoundTripper {
		return func(url string) http.RoundTripper {
			c := failover.Config{
				Endpoints: []failover.Endpoint{{Name: "next", URL: url, Internal: internal}},
				Retry:     retry.Policy{MaxAttempts: attemptsATier, BaseDelay: -1},
				Budget:    retry.BudgetConfig{Ratio: .1, Burst: 10},
			}
			c.Breaker.ConsecutiveFailures, c.Breaker.MinRequests = 1e6, -1
			return newSetup(t, c, base).transport
		}
	}

	t.Log("| | calls | attempts at the tiers | at the last one |") // as the README has it
	t.Log("|---|---|---|---|")
	plain := newChain(t, func(string) http.RoundTripper { return plainly(base) }, bare)
	if x := plain.amplification(t, "plain retries", calls/25); x != 27 {
		t.Errorf("plain retries make %v attempts of a call; want 27, or the chain is not what it should be", x)
	}
	alone := newChain(t, budgeted(false), bare)
	if x := alone.amplification(t, "retry budgets alone", calls); x > 1.1*1.1*1.1+11*(1+1.1+1.1*1.1)/calls {
		t.Errorf("budgets alone let %v attempts of a call through", x)
	}
	together := newChain(t, budgeted(true), retryhttp.Handler)
	if x := together.amplification(t, "tiers that know of each other", calls); x > 1.2 {
		t.Errorf("%v attempts of a call arrive at the last tier, more than 1.2", x)
	}
}
