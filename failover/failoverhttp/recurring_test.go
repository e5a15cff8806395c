package failoverhttp_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// This file tests the retries after 500 and 408, which a request may get every time.

func podsNamed(names ...string) (pods []failover.Endpoint) {
	for _, name := range names {
		pods = append(pods, failover.Endpoint{Name: name, URL: "http://" + name})
	}
	return pods
}

func TestRequestsAfterARecurringStatus(t *testing.T) {
	type settings = func(*failover.Config, *failoverhttp.Transport)
	resend := func(_ *failover.Config, rt *failoverhttp.Transport) {
		rt.Resend = func(*http.Request) bool { return true }
	}
	maxAttempts := func(n int) settings {
		return func(c *failover.Config, _ *failoverhttp.Transport) { c.Retry.MaxAttempts = n }
	}
	retryStatus := func(wanted bool) settings {
		return func(c *failover.Config, rt *failoverhttp.Transport) {
			c.Queue.MaxWait = -1
			rt.RetryStatus = func(int) bool { return wanted }
		}
	}
	hedged := func(c *failover.Config, _ *failoverhttp.Transport) {
		c.Retry.Hedge = &retry.Hedge{Delay: 5 * ms}
	}
	for name, tc := range map[string]struct {
		method, query string
		header        http.Header
		settings      settings
		want          int64
	}{
		"read":                {method: "GET", want: 3},
		"hedged read":         {method: "GET", settings: hedged, want: 3},
		"read with a key":     {method: "GET", header: http.Header{"Idempotency-Key": {"1"}}, want: 3},
		"write":               {method: "POST", want: 1},
		"write with a key":    {method: "POST", header: http.Header{"Idempotency-Key": {"1"}}, want: 1},
		"Resend":              {method: "POST", settings: resend, want: 3},
		"Resend with a key":   {method: "POST", header: http.Header{"Idempotency-Key": {"1"}}, settings: resend, want: 1},
		"gRPC":                {method: "POST", header: http.Header{"Content-Type": {"application/grpc"}}, settings: resend, want: 1},
		"Connect":             {method: "POST", header: http.Header{"Connect-Protocol-Version": {"1"}}, settings: resend, want: 1},
		"Connect with GET":    {method: "GET", query: "connect=v1", want: 1},
		"one attempt":         {method: "GET", settings: maxAttempts(1), want: 1},
		"four attempts":       {method: "GET", settings: maxAttempts(4), want: 4},
		"RetryStatus selects": {method: "GET", settings: retryStatus(true), want: 5},
		"RetryStatus rejects": {method: "GET", settings: retryStatus(false), want: 1},
	} {
		for _, status := range []int{408, 500} {
			calltest.InVirtualTime(t, fmt.Sprint(name, " ", status), func(t *testing.T) {
				config, chosen := failover.Config{Endpoints: podsNamed("a", "b")}, new(failoverhttp.Transport)
				if tc.settings != nil {
					tc.settings(&config, chosen)
				}
				var requests atomic.Int64
				rt := failoverhttp.NewTransport(grouptest.New(t, config), calltest.Respond(func(*http.Request) int {
					requests.Add(1)
					time.Sleep(10 * ms)
					return status
				}))
				rt.Resend, rt.RetryStatus = chosen.Resend, chosen.RetryStatus
				req := request(t, tc.method, "http://svc/?"+tc.query, "")
				if tc.header != nil {
					req.Header = tc.header.Clone()
				}
				info := summaryOf(t, rt, req)
				if requests.Load() != tc.want {
					t.Errorf("%d requests, want %d: %v", requests.Load(), tc.want, info)
				}
			})
		}
	}
}

func TestRecurringStatusIsRetriedElsewhere(t *testing.T) {
	for _, status := range []int{408, 500} {
		virtualtime.Test(t, func(t *testing.T) {
			var asked []string
			g := grouptest.New(t, failover.Config{Endpoints: podsNamed("a", "b", "c")})
			rt := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				asked = append(asked, r.URL.Host)
				return status
			}))
			ask(t.Context(), t, rt, "/")
			if slices.Sort(asked); !slices.Equal(asked, []string{"a", "b", "c"}) {
				t.Errorf("status %d: the requests went to %v, want one at each pod", status, asked)
			}
		})
	}
}

// TestRecurringStatusDoesNotWait gives a call reasons for which it would join the queue after a 503.
func TestRecurringStatusDoesNotWait(t *testing.T) {
	for name, tc := range map[string]struct {
		breaker  breaker.Config
		header   []string
		requests int
	}{
		"the breaker opens": {breaker: breaker.Config{ConsecutiveFailures: 1}, requests: 1},
		"Retry-After":       {header: []string{"Retry-After", "1"}, requests: 1},
		"Retry-After of 0":  {header: []string{"Retry-After", "0"}, requests: 3},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Endpoints: podsNamed("a"), Breaker: tc.breaker})
			rt := failoverhttp.NewTransport(g, stub(func(*http.Request) (*http.Response, error) { return respond(500, tc.header...), nil }))
			info := summaryOf(t, rt, request(t, "GET", "http://svc/", ""))
			if info.Attempts != tc.requests || info.Waited.Duration > 0 {
				t.Errorf("%v; want %d attempts, and no wait in the queue", info, tc.requests)
			}
		})
	}
}

func TestCheckResponseLimitsTheRetries(t *testing.T) {
	resend := failoverhttp.WithResend(t.Context())
	post := func(ctx context.Context, header http.Header) *http.Request {
		return (&http.Request{Method: "POST", Header: header}).WithContext(ctx)
	}
	for name, tc := range map[string]struct {
		request *http.Request
		header  http.Header
		want    int
	}{
		"no request":       {want: 3},
		"read":             {request: &http.Request{Method: "GET"}, want: 3},
		"write":            {request: post(t.Context(), nil), want: 1},
		"WithResend":       {request: post(resend, nil), want: 3},
		"write with a key": {request: post(resend, http.Header{"Idempotency-Key": {"1"}}), want: 1},
		"Connect":          {request: post(resend, http.Header{"Connect-Protocol-Version": {"1"}}), want: 1},
		"Retry-After":      {header: http.Header{"Retry-After": {"1"}}, want: 1},
	} {
		for _, status := range []int{408, 500} {
			calltest.InVirtualTime(t, fmt.Sprint(name, " ", status), func(t *testing.T) {
				requests := 0
				err := grouptest.New(t, failover.Config{Endpoints: podsNamed("a")}).Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
					requests++
					return failoverhttp.CheckResponse(ctx, &http.Response{StatusCode: status, Header: tc.header, Request: tc.request}, nil)
				})
				if requests != tc.want {
					t.Errorf("%d requests, want %d: %v", requests, tc.want, err)
				}
			})
		}
	}
}

func TestOnlyRecurringStatusesCountTowardsTheirLimit(t *testing.T) {
	for _, statuses := range [][]int{{503, 503, 500, 200}, {503, 500, 408, 500}, {503, 503, 503, 500, 500}} {
		calltest.InVirtualTime(t, fmt.Sprint(statuses), func(t *testing.T) {
			requests := 0
			g := grouptest.New(t, failover.Config{Endpoints: podsNamed("a"), Queue: failover.QueueConfig{MaxWait: -1}})
			ask(t.Context(), t, failoverhttp.NewTransport(g, calltest.Respond(func(*http.Request) int {
				requests++
				return statuses[min(requests, len(statuses))-1]
			})), "/")
			if requests != len(statuses) {
				t.Errorf("%d requests, want %d", requests, len(statuses))
			}
		})
	}
}

// TestBrokenPathSparesOtherCalls sends four reads that always get 500 for each healthy write.
func TestBrokenPathSparesOtherCalls(t *testing.T) {
	run := func(t testing.TB, config failover.Config) {
		rt := failoverhttp.NewTransport(grouptest.New(t, config), calltest.Respond(func(r *http.Request) int {
			time.Sleep(10 * ms)
			if r.Method == "GET" {
				return 500
			}
			return 200
		}))
		send := func(method string) bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			req, _ := http.NewRequestWithContext(ctx, method, "http://svc/", http.NoBody)
			resp, err := rt.RoundTrip(req)
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			return resp.StatusCode == http.StatusOK
		}
		for i := range arrival.Every(time.Second, 30*time.Second) {
			if began := time.Now(); !send("POST") || time.Since(began) > 50*ms {
				t.Errorf("write %d has failed or waited", i)
				return
			}
			for range 4 {
				send("GET")
			}
		}
	}
	calltest.InVirtualTime(t, "alone", func(t *testing.T) { run(t, failover.Config{Endpoints: podsNamed("a")}) })
	t.Run("in a cluster", func(t *testing.T) {
		live.InFleet(t, 3, gossip.Config{Cluster: "test"}, func(t testing.TB, members []*gossip.Cluster) {
			var running sync.WaitGroup
			for _, m := range members {
				running.Go(func() { run(t, failover.Config{Endpoints: podsNamed("a"), Cluster: m}) })
			}
			running.Wait()
		})
	})
}

func TestRecurringStatusCountsOnce(t *testing.T) {
	config := breaker.Config{ConsecutiveFailures: 2}
	fails := func(ctx context.Context) error {
		return failoverhttp.CheckResponse(ctx, &http.Response{StatusCode: 500}, nil)
	}
	calltest.InVirtualTime(t, "standalone", func(t *testing.T) {
		b := breaker.New("a", config)
		for _, want := range []breaker.State{breaker.Closed, breaker.Open} {
			_ = retry.Do(t.Context(), retry.Policy{}, func(ctx context.Context) error { return b.Do(ctx, fails) })
			if b.State() != want {
				t.Errorf("the breaker is %v, want %v", b.State(), want)
			}
		}
	})
	// The standby gets nothing but the retries of the broken calls, and must stay usable.
	calltest.InVirtualTime(t, "standby", func(t *testing.T) {
		endpoints := podsNamed("a", "b")
		endpoints[1].Priority = 1
		watched := config
		watched.Hooks.StateChange = func(_, endpoint string, _, to breaker.State) {
			t.Errorf("the breaker of %s is %v", endpoint, to)
		}
		g := grouptest.New(t, failover.Config{Endpoints: endpoints, Breaker: watched})
		for range 5 {
			_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error { return fails(ctx) })
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil })
		}
	})
}

func TestRecurringStatusIsRetriedByOneTier(t *testing.T) {
	for _, status := range []int{408, 500} {
		virtualtime.Test(t, func(t *testing.T) {
			var arrived atomic.Int64
			ask(t.Context(), t, threeTiers(t, true, func(w http.ResponseWriter, _ *http.Request) {
				arrived.Add(1)
				w.WriteHeader(status)
			}), "/")
			if arrived.Load() != 3 {
				t.Errorf("status %d: the last tier gets %d requests, want 3", status, arrived.Load())
			}
		})
	}
}

// TestBugBelowThreeTiers lets the last of three tiers return 500 for some of the calls, which the
// other tiers pass on. The budget of each tier bounds its retries, and with the middleware only
// one tier retries.
func TestBugBelowThreeTiers(t *testing.T) {
	const calls = 1000
	for _, tc := range []struct {
		middleware bool
		every      int // one in so many calls meets the bug
	}{
		{true, 100}, {true, 10}, {true, 2}, {true, 1},
		{false, 100}, {false, 10}, {false, 2}, {false, 1},
	} {
		calltest.InVirtualTime(t, fmt.Sprintf("middleware %t, one in %d", tc.middleware, tc.every), func(t *testing.T) {
			var arrived, lost atomic.Int64
			client := threeTiers(t, tc.middleware, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/bug" {
					arrived.Add(1)
					w.WriteHeader(http.StatusInternalServerError)
				}
			})
			var running sync.WaitGroup
			for i := range calls {
				time.Sleep(50 * ms)
				running.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					if i%tc.every == 0 {
						ask(ctx, t, client, "/bug")
					} else if ask(ctx, t, client, "/") != http.StatusOK {
						lost.Add(1)
					}
				})
			}
			running.Wait()
			broken := float64(calls / tc.every)
			healthy, got := calls-broken, float64(arrived.Load())
			t.Logf("the last tier gets %.2f requests for each broken call, and %.2f for each call", got/broken, (got+healthy)/calls)

			// afterTier returns how many broken requests a tier sends at most if it gets n.
			afterTier := func(n float64) float64 {
				tokens := budget.CreditBurst + budget.DefaultRatio*(n+healthy) + budget.SuccessCredit*healthy
				return n + min(2*n, tokens)
			}
			most := afterTier(broken)
			if !tc.middleware { // Nothing tells the upper tiers that their retries are useless.
				most = afterTier(afterTier(most))
			}
			if got > most {
				t.Errorf("the last tier gets %v broken requests, want at most %v", got, most)
			}
			if lost.Load() > 0 {
				t.Errorf("%d other calls fail", lost.Load())
			}
		})
	}
}

// threeTiers returns the client of a chain of three services, whose last one is bottom.
func threeTiers(t *testing.T, middleware bool, bottom http.HandlerFunc) (client http.RoundTripper) {
	var handler http.Handler = bottom
	for range 3 {
		if middleware {
			handler = retryhttp.Internal(handler)
		}
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://next", Internal: middleware}}})
		next := failoverhttp.NewTransport(g, nearby{"next": handler}).AllHosts()
		handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(ask(r.Context(), t, next, r.URL.Path)) })
		client = next
	}
	return client
}
