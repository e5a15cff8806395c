package routing

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// These tests concern errors that only a part of the calls get.

func TestASelectedResponseIsWaitedOutOnlyIfNothingSucceeds(t *testing.T) {
	for name, othersSucceed := range map[string]bool{"others succeed": true, "there are no others": false} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}})
			via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				if r.Method == http.MethodGet {
					return http.StatusForbidden
				}
				return http.StatusOK
			}))
			via.RetryStatus = func(code int) bool { return code == http.StatusForbidden }
			if othersSucceed {
				go calltest.Failures(50, 100*ms, time.Second, calltest.Request(via, http.MethodHead))
			}
			began := time.Now()
			calltest.Failures(1, 0, 4*time.Second, calltest.Request(via, http.MethodGet))
			if took := time.Since(began); (took < 2*time.Second) != othersSucceed {
				t.Errorf("the forbidden request took %v", took)
			}
		})
	}
}

func TestOnlyRetriesOfThrottledCallsGoToAnExcludedEndpoint(t *testing.T) {
	for name, c := range map[string]struct {
		method          string
		capacity        rate.Limit
		reachesExcluded bool
		maxAttempts     int
	}{
		"reads beyond the capacity": {http.MethodGet, 12, true, 0},
		"reads that can wait":       {http.MethodGet, 20, false, 0},
		"writes":                    {http.MethodPost, 12, false, 0},
		"reads with two attempts":   {http.MethodGet, 20, false, 2},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			var atPrimary atomic.Int32
			capacity := rate.NewLimiter(c.capacity, 2)
			g := calltest.NewGroup(t, failover.Config{HealthCheck: failoverhttp.HealthCheck("/healthz"), Retry: retry.Policy{MaxAttempts: c.maxAttempts}})
			via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				isCheck := r.URL.Path == "/healthz"
				switch {
				case r.URL.Host == "a" && isCheck:
					return http.StatusServiceUnavailable
				case r.URL.Host == "a":
					atPrimary.Add(1)
				case !isCheck && !capacity.Allow():
					return http.StatusTooManyRequests
				}
				return http.StatusOK
			}))
			time.Sleep(5 * time.Second)
			if n := calltest.Failures(300, 50*ms, 5*time.Second, calltest.Request(via, c.method)); c.reachesExcluded && n > 10 {
				t.Errorf("%d of 300 calls fail", n)
			}
			if n := atPrimary.Load(); (n > 0) != c.reachesExcluded || n > 150 {
				t.Errorf("the excluded endpoint got %d of 300 calls", n)
			}
		})
	}
}

// Both endpoints throttle a customer who makes most of the calls. The excluded primary gets only that
// customer's last attempts, so it seems to ask all requests for a pause.
func TestAPauseLiftsNoExclusion(t *testing.T) {
	calltest.InVirtualTime(t, "the standby pauses too", func(t *testing.T) {
		var throttledAtPrimary, othersAtPrimary atomic.Int32
		g := calltest.NewGroup(t, failover.Config{HealthCheck: failoverhttp.HealthCheck("/healthz"), Breaker: breaker.Config{ConsecutiveFailures: 5}})
		via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
			isCheck := r.URL.Path == "/healthz"
			throttled := !isCheck && r.Method == http.MethodGet
			switch {
			case r.URL.Host == "a" && isCheck:
				return http.StatusServiceUnavailable
			case r.URL.Host == "a" && throttled:
				throttledAtPrimary.Add(1)
			case r.URL.Host == "a":
				othersAtPrimary.Add(1)
			}
			if throttled {
				return http.StatusTooManyRequests
			}
			return http.StatusOK
		}))
		time.Sleep(5 * time.Second)
		var customer sync.WaitGroup
		customer.Go(func() { calltest.Failures(60, time.Second, 5*time.Second, calltest.Request(via, http.MethodGet)) })
		failed := calltest.Failures(11, 5300*ms, 5*time.Second, calltest.Request(via, http.MethodHead))
		customer.Wait()
		if throttledAtPrimary.Load() < 5 {
			t.Fatalf("the primary throttled only %d requests, which is no pause", throttledAtPrimary.Load())
		}
		if failed > 0 || othersAtPrimary.Load() > 0 {
			t.Errorf("of the 11 other calls, %d failed and %d went to the excluded endpoint", failed, othersAtPrimary.Load())
		}
	})
}

// lasting is a body that ends with err after some time.
type lasting struct {
	time time.Duration
	err  error
}

func (b lasting) Read([]byte) (int, error) {
	time.Sleep(b.time)
	return 0, b.err
}

// streams serves responses of unknown length that take 8 s, unless they are cut after 5 s.
func streams(cuts func(host string) bool) calltest.Transport {
	return func(r *http.Request) (*http.Response, error) {
		body := lasting{8 * time.Second, io.EOF}
		if cuts(r.URL.Host) {
			body = lasting{5 * time.Second, io.ErrUnexpectedEOF}
		}
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, ContentLength: -1, Body: io.NopCloser(body), Request: r}, nil
	}
}

func TestARareCutAtTheStandbyExcusesNoCutsAtThePrimary(t *testing.T) {
	calltest.InVirtualTime(t, "HTTP", func(t *testing.T) {
		var atStandby atomic.Int32
		via := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{}), streams(func(host string) bool {
			return host == "a" || atStandby.Add(1)%50 == 5
		}))
		if n := calltest.Failures(300, time.Second, time.Minute, calltest.Request(via, http.MethodGet)); n > 75 {
			t.Errorf("%d of 300 downloads fail", n)
		}
	})
}

// The primary takes 2 s for the last two reads, and the standby responds to their hedges with 404.
func TestWhenAHedgeReturnsAFinalErrorAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		standbyServes bool
		primaryError  int // the status of an earlier response, if any
		atOnce        bool
	}{
		"both work, and both return 404s": {standbyServes: true, primaryError: http.StatusNotFound, atOnce: true},
		"the primary has returned a 400":  {standbyServes: true, primaryError: http.StatusBadRequest},
		"the primary has returned a 403":  {standbyServes: true, primaryError: http.StatusForbidden},
		"the standby has served nothing":  {primaryError: http.StatusNotFound},
		"the primary has every item":      {standbyServes: true},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 30 * ms}}})
			read := func(status int, atPrimary time.Duration) (took time.Duration) {
				via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
					if r.URL.Host == "a" {
						calltest.Sleep(r.Context(), atPrimary)
					}
					return status
				}))
				began := time.Now()
				calltest.Failures(1, 0, 5*time.Second, calltest.Request(via, http.MethodGet))
				return time.Since(began)
			}
			if c.primaryError != 0 {
				read(c.primaryError, 0)
			}
			for range 50 {
				read(http.StatusOK, 0)
			}
			if c.standbyServes {
				read(http.StatusOK, 2*time.Second)
			}
			if took := read(http.StatusNotFound, 2*time.Second); (took < 500*ms) != c.atOnce {
				t.Errorf("the first 404 took %v", took)
			}
			if took := read(http.StatusNotFound, 2*time.Second); took < 500*ms {
				t.Errorf("the second 404 in a row took %v, want it to wait for the primary", took)
			}
		})
	}
}

// warnings is a log of the lines at level Warn.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warnings) group(t *testing.T, c failover.Config) *failover.Group {
	c.Endpoints = []failover.Endpoint{{Name: "a", URL: "http://a"}, {Name: "b", URL: "http://b", Priority: 1}}
	c.Logger = slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
	g := must(failover.New("api", c))
	t.Cleanup(func() { g.Close() })
	return g
}

func (w *warnings) want(t *testing.T, times int, text string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := strings.Count(w.text.String(), text); n != times {
		t.Errorf("the log has %q %d times, want %d:\n%s", text, n, times, w.text.String())
	}
}

func TestLateCutsAreExplainedOnce(t *testing.T) {
	for name, times := range map[string]int{"a": 1, "none": 0} {
		calltest.InVirtualTime(t, "cuts at "+name, func(t *testing.T) {
			var log warnings
			g := log.group(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})
			via := failoverhttp.NewTransport(g, streams(func(host string) bool { return host == name }))
			calltest.Failures(20, time.Second, time.Minute, calltest.Request(via, http.MethodGet))
			log.want(t, times, "causes no switch")
		})
	}
}

func TestAnAssumedTimeoutIsReportedOnce(t *testing.T) {
	for name, times := range map[string]int{"no timeout": 1, "a deadline": 0} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			var log warnings
			g := log.group(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})
			calltest.Failures(600, 200*ms, 10*time.Second, func(ctx context.Context) error {
				if name == "no timeout" {
					ctx = context.WithoutCancel(ctx)
				}
				return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
					if e.Name == "a" {
						return calltest.Sleep(ctx, time.Hour)
					}
					return nil
				})
			})
			log.want(t, times, "its calls have no timeout")
		})
	}
}

// The errors of Group.Do have no status, so one at the primary does not confirm another at the standby.
func TestHedgeWaitsForThePrimaryAfterAnErrorWithoutStatus(t *testing.T) {
	calltest.InVirtualTime(t, "Group.Do", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 30 * ms}}})
		read := func(latency time.Duration, atPrimary, atStandby error) error {
			return g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "b" {
					return atStandby
				}
				return cmp.Or(calltest.Sleep(ctx, latency), atPrimary)
			})
		}
		final := func(text string) error { return retry.Permanent(breaker.Neutral(errors.New(text))) }
		read(ms, final("bad request"), nil)
		for range 50 {
			read(ms, nil, nil)
		}
		read(300*ms, nil, nil)
		if err := read(300*ms, nil, final("not found")); err != nil {
			t.Errorf("got %v, want the primary's success", err)
		}
	})
}
