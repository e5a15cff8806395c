package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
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
	"github.com/murmuration-go/murmuration/retry"
)

// countFailures starts n calls at the given rate per second, and returns how many have failed.
func countFailures(n, rate int, call func(i int) error) int64 {
	var failed atomic.Int64
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			if call(i) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(time.Second / time.Duration(rate))
	}
	all.Wait()
	return failed.Load()
}

// endsAfter returns an attempt that ends with err after d, unless it times out first.
func endsAfter(d time.Duration, err error) func(context.Context, failover.Endpoint) error {
	return func(ctx context.Context, _ failover.Endpoint) error {
		select {
		case <-time.After(d):
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// statusServer is a transport that responds after 5 ms with the status that it returns.
type statusServer func(*http.Request) int

func (s statusServer) RoundTrip(r *http.Request) (*http.Response, error) {
	status := s(r)
	time.Sleep(5 * time.Millisecond)
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

// client returns a function that gets a path from s through a default group.
func (s statusServer) client(t *testing.T) func(path string) error {
	g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://127.0.0.1"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
	transport := failoverhttp.NewTransport(g, s)
	return func(path string) error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc"+path, http.NoBody)
		if err != nil {
			return err
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
}

func TestMixedBrokenRouteSparesTheHealthyOne(t *testing.T) {
	for status, healthyEvery := range map[int]int{500: 20, 503: 5} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				get := statusServer(func(r *http.Request) int {
					if r.URL.Path == "/broken" {
						return status
					}
					return http.StatusOK
				}).client(t)
				failed := countFailures(1200, 40, func(i int) error {
					if i < 40 || i%healthyEvery == 0 {
						err := get("/healthy")
						if err != nil {
							t.Log(i, err)
						}
						return err
					}
					_ = get("/broken")
					return nil
				})
				if failed > 0 {
					t.Errorf("%d healthy calls have failed", failed)
				}
			})
		})
	}
}

// requestsInOutage returns how many requests a server gets while it fails them all with the status.
// Before that it fails the given percentage.
func requestsInOutage(t *testing.T, status, rate, percent int) int64 {
	var down atomic.Bool
	var before, during atomic.Int64
	get := statusServer(func(*http.Request) int {
		if down.Load() {
			during.Add(1)
			return status
		}
		if (before.Add(1)+2)%100 < int64(percent) { // The last error comes just before the outage.
			return status
		}
		return http.StatusOK
	}).client(t)
	call := func(int) error { return get("/") }
	countFailures(300, rate, call)
	down.Store(true)
	countFailures(max(30, 2*rate), rate, call)
	return during.Load()
}

// TestMixedToleranceSparesAFailedServer allows a quarter more requests than a breaker sends that
// tolerates no run of errors.
func TestMixedToleranceSparesAFailedServer(t *testing.T) {
	for _, tc := range []struct {
		status, rate int
		strict       int64
	}{{500, 1, 49}, {500, 1000, 47}, {503, 1, 56}, {503, 1000, 41}} {
		for _, percent := range []int{0, 1} {
			inBubble(t, func(t *testing.T) {
				got := requestsInOutage(t, tc.status, tc.rate, percent)
				if got > tc.strict*5/4 {
					t.Errorf("%+v, after %d%% of errors: %d requests", tc, percent, got)
				}
			})
		}
	}
}

func TestMixedThresholdsOfBreakers(t *testing.T) {
	for name, tc := range map[string]struct {
		config     breaker.Config
		standalone bool
		avoided    int // of 25 failures in a row; the earlier ones raise the default streak to 14
	}{
		"default in a group":  {},
		"standalone":          {standalone: true, avoided: 11},
		"ConsecutiveFailures": {config: breaker.Config{ConsecutiveFailures: 7}, avoided: 18},
		"FailureRatio":        {config: breaker.Config{FailureRatio: 0.5}, avoided: 11},
		"MinRequests":         {config: breaker.Config{MinRequests: 30}},
		"OpenTimeout":         {config: breaker.Config{OpenTimeout: time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Breaker: tc.config, Retry: retry.Policy{MaxAttempts: 1}, Queue: failover.QueueConfig{MaxWait: -1}})
				b := breaker.New("a", tc.config)
				send := func(n int, result error) (sent int) {
					serve := func(context.Context) error {
						sent++
						time.Sleep(time.Millisecond)
						return result
					}
					for range n {
						if tc.standalone {
							_ = b.Do(t.Context(), serve)
						} else {
							_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error { return serve(ctx) })
						}
					}
					return sent
				}
				send(200, nil)
				send(5, grouptest.ErrDown)
				send(1, nil)
				avoided := 25 - send(25, grouptest.ErrDown)
				if avoided != tc.avoided {
					t.Errorf("the breaker has rejected %d calls, want %d", avoided, tc.avoided)
				}
			})
		})
	}
}

func TestMixedRepeatedTimeoutsAreRarelyRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}})
		var sent atomic.Int64
		failed := countFailures(2000, 20, func(i int) error {
			if i%40 != 39 {
				return doWithin(t.Context(), g, 10*time.Second, endsAfter(10*time.Millisecond, nil))
			}
			return doWithin(t.Context(), g, 10*time.Second, func(ctx context.Context, _ failover.Endpoint) error {
				sent.Add(1)
				return dropsRequests(ctx)
			})
		})
		if failed != 50 || sent.Load() > 60 {
			t.Errorf("50 expensive calls were sent %d times, and %d calls have failed", sent.Load(), failed)
		}
	})
}

// failuresByChance returns how many of 1,000 calls fail if the given share of requests is lost.
func failuresByChance(t *testing.T, rate int, lost float64, seed uint64) int64 {
	g := grouptest.New(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}})
	return countFailures(1000, rate, func(i int) error {
		chance := rand.New(rand.NewPCG(seed, uint64(i)))
		return doWithin(t.Context(), g, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error {
			if chance.Float64() < lost {
				return dropsRequests(ctx)
			}
			return endsAfter(10*time.Millisecond, nil)(ctx, e)
		})
	})
}

func TestMixedLostRequestsAreRetried(t *testing.T) {
	for _, rate := range []int{1, 100} {
		inBubble(t, func(t *testing.T) {
			failed := failuresByChance(t, rate, 0.05, 1)
			if failed > 5 {
				t.Errorf("%d calls have failed at %d a second", failed, rate)
			}
		})
	}
}

// TestMixedLargerItemsWaitForSlots allows each worker to lose one call while the concurrency limit
// learns the new latency.
func TestMixedLargerItemsWaitForSlots(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 3, AttemptTimeout: time.Second}})
		var failed atomic.Int64
		var workers sync.WaitGroup
		for range 10 {
			workers.Go(func() {
				for _, size := range []time.Duration{60 * time.Millisecond, 600 * time.Millisecond} {
					for range 60 {
						err := g.Do(t.Context(), endsAfter(size, nil))
						if err != nil {
							failed.Add(1)
						}
					}
				}
			})
		}
		workers.Wait()
		if failed.Load() > 10 {
			t.Errorf("%d of 1,200 calls have failed", failed.Load())
		}
	})
}

func TestMixedBoundOfTheWaitForASlot(t *testing.T) {
	for name, tc := range map[string]struct {
		config   failover.Config
		failFast bool
		want     time.Duration
	}{
		"MaxWait":            {config: failover.Config{Queue: failover.QueueConfig{MaxWait: 2 * time.Second}}, want: 2 * time.Second},
		"WithFailFast":       {failFast: true},
		"a negative MaxWait": {config: failover.Config{Queue: failover.QueueConfig{MaxWait: -1}}},
		"a negative Await":   {config: failover.Config{Await: -1}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				tc.config.Retry = retry.Policy{MaxAttempts: 3, AttemptTimeout: time.Second}
				g := grouptest.New(t, tc.config)
				ctx := t.Context()
				if tc.failFast {
					ctx = retry.WithFailFast(ctx)
				}
				threads := make(chan struct{}, 2)
				waits := make([]time.Duration, 300)
				call := func(i int) error {
					began := time.Now()
					err := doWithin(ctx, g, time.Minute, func(context.Context, failover.Endpoint) error {
						threads <- struct{}{}
						time.Sleep(100 * time.Millisecond)
						<-threads
						return nil
					})
					if retry.NotSent(err) {
						waits[i] = time.Since(began)
					}
					return err
				}
				countFailures(50, 5, call)
				failed := countFailures(len(waits), 60, call)
				longest := slices.Max(waits)
				if failed == 0 || (longest-tc.want).Abs() > 50*time.Millisecond {
					t.Errorf("%d calls have failed after up to %v, want some after %v", failed, longest, tc.want)
				}
			})
		})
	}
}

func TestMixedHangingProbeMakesRoom(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}})
		countFailures(10, 100, func(int) error { return g.Do(t.Context(), endsAfter(0, grouptest.ErrDown)) })
		time.Sleep(3 * time.Second)
		var probe sync.WaitGroup
		defer probe.Wait()
		probe.Go(func() { _ = doWithin(t.Context(), g, time.Minute, endsAfter(time.Hour, nil)) })
		time.Sleep(500 * time.Millisecond)
		ctx := retry.WithFailFast(t.Context())
		err := g.Do(ctx, endsAfter(0, nil))
		if !retry.NotSent(err) {
			t.Errorf("a call in the probe's first second has returned %v, want a rejection", err)
		}
		time.Sleep(600 * time.Millisecond)
		err = g.Do(ctx, endsAfter(0, nil))
		if err != nil {
			t.Errorf("after that second: %v", err)
		}
	})
}

func TestMixedHungRouteSparesTheHealthyOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{})
		// The share of the hanging calls grows, until only one call in three seconds is healthy.
		failed := countFailures(1200, 20, func(i int) error {
			if i < 40 || i < 200 && i%5 == 0 || i%60 == 0 {
				return doWithin(t.Context(), g, 2*time.Second, endsAfter(10*time.Millisecond, nil))
			}
			_ = doWithin(t.Context(), g, 2*time.Second, endsAfter(time.Hour, nil))
			return nil
		})
		if failed > 0 {
			t.Errorf("%d healthy calls have failed", failed)
		}
	})
}
