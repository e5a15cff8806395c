package recovery

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// clientsOf returns a call for each member, which may be nil, at the only endpoint of a service.
func clientsOf(t testing.TB, members []*gossip.Cluster, policy retry.Policy, base http.RoundTripper, method string) (calls []func(context.Context) error) {
	for _, member := range members {
		g := calltest.NewGroup(t, failover.Config{Cluster: member, Retry: policy, Endpoints: []failover.Endpoint{{URL: "http://a"}}})
		calls = append(calls, calltest.Request(failoverhttp.NewTransport(g, base), method))
	}
	return calls
}

// servedBy returns a transport whose requests the handler serves.
func servedBy(handle testbed.Handler) http.RoundTripper {
	return calltest.Transport(func(r *http.Request) (*http.Response, error) {
		err := handle(r.Context(), "")
		if r.Context().Err() != nil {
			return nil, r.Context().Err()
		}
		if err != nil {
			return calltest.Respond(func(*http.Request) int { return http.StatusServiceUnavailable })(r)
		}
		return calltest.Respond(func(*http.Request) int { return http.StatusOK })(r)
	})
}

// failedShare makes a call at each of the times, and returns the percentage of failures from a time on.
func failedShare(start time.Time, times []time.Duration, from, deadline time.Duration, clients []func(context.Context) error) float64 {
	var failed atomic.Int32
	testbed.Drive(context.Background(), start, times, func(i int) {
		ctx, cancel := context.WithTimeout(context.Background(), deadline)
		defer cancel()
		if err := clients[i%len(clients)](ctx); err != nil && times[i] >= from {
			failed.Add(1)
		}
	})
	return 100 * float64(failed.Load()) / float64(testbed.Count(times, from, time.Hour))
}

// wantBothServed makes short and long calls through the same clients, and checks the failures of each kind.
func wantBothServed(t testing.TB, short, long func() float64) {
	var ofShort float64
	done := testbed.Go(func() { ofShort = short() })
	ofLong := long()
	<-done
	t.Logf("%.1f %% of the short calls fail, and %.1f %% of the long ones", ofShort, ofLong)
	if ofShort > 5 || ofLong > 5 {
		t.Error("want at most 5 % of each")
	}
}

func TestShortCallsPassTheBacklogOfAnOutage(t *testing.T) {
	const outage, end = 22 * sec, onset + 42*sec
	for _, deadline := range []time.Duration{sec / 2, 3 * sec} {
		t.Run(fmt.Sprint(deadline), func(t *testing.T) {
			live.InFleet(t, 4, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
				server := &testbed.Queue{Capacity: 80, StateAt: func(at time.Duration) testbed.State {
					return testbed.State{Share: 1, Refuses: at > onset && at < onset+outage}
				}}
				start, seed := time.Now(), random.Uint64()
				server.Begin(start)
				clients := clientsOf(t, members, retry.Policy{}, servedBy(server.Handle), http.MethodGet)
				wantBothServed(t,
					func() float64 {
						return failedShare(start, testbed.Arrivals(seed, 0, 20, end), onset+outage+2*sec, deadline, clients)
					},
					func() float64 { return failedShare(start, testbed.Arrivals(seed, 1, 25, end), 0, 30*sec, clients) })
			})
		})
	}
}

// A job starts 15 s of work for the server, which then waits for the concurrency limit.
func TestShortCallsPassAJobAtTheConcurrencyLimit(t *testing.T) {
	calltest.InVirtualTime(t, "job", func(t *testing.T) {
		server := &testbed.Queue{Capacity: 100, StateAt: func(time.Duration) testbed.State { return testbed.State{Share: 1} }}
		start, seed := time.Now(), random.Uint64()
		server.Begin(start)
		clients := clientsOf(t, []*gossip.Cluster{nil}, retry.Policy{AttemptTimeout: sec}, servedBy(server.Handle), http.MethodGet)
		job := testbed.Arrivals(seed, 1, 150, 10*sec)
		for i := range job {
			job[i] += onset
		}
		wantBothServed(t,
			func() float64 {
				return failedShare(start, testbed.Arrivals(seed, 0, 20, onset+20*sec), onset, 2*sec, clients)
			},
			func() float64 { return failedShare(start, job, onset, 30*sec, clients) })
	})
}

// Each member's oldest call makes all of its probes, so a few members have only a few failed calls.
func TestASmallClusterWaitsForAClosedPort(t *testing.T) {
	const outage = 20 * sec
	for size, method := range map[int]string{2: http.MethodGet, 3: http.MethodPost, 6: http.MethodGet} {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			live.InFleet(t, size, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
				start := time.Now()
				restarts := calltest.Respond(func(*http.Request) int {
					if at := time.Since(start); at > onset && at < onset+outage {
						return 0
					}
					return http.StatusOK
				})
				clients := clientsOf(t, members, retry.Policy{}, restarts, method)
				if failed := failedShare(start, testbed.Arrivals(random.Uint64(), 0, 24, onset+outage), 0, 28*sec, clients); failed > 0 {
					t.Errorf("%.1f %% of the calls fail, want none", failed)
				}
			})
		})
	}
}

func TestACallThatGivesUpLeavesTimeForAFallback(t *testing.T) {
	down := calltest.Respond(func(*http.Request) int { return http.StatusServiceUnavailable })
	entryPoints := map[string]func(*testing.T) func(context.Context) error{
		"the wait queue": func(t *testing.T) func(context.Context) error {
			return clientsOf(t, []*gossip.Cluster{nil}, retry.Policy{}, down, http.MethodGet)[0]
		},
		"KeepTrying": func(*testing.T) func(context.Context) error {
			return func(ctx context.Context) error {
				return retry.Do(ctx, retry.Policy{KeepTrying: true}, func(context.Context) error { return testbed.ErrRefused })
			}
		},
	}
	for name, newCall := range entryPoints {
		for deadline, want := range map[time.Duration]time.Duration{2 * sec: 95 * time.Millisecond, 8 * sec: 240 * time.Millisecond} {
			calltest.InVirtualTime(t, fmt.Sprint(name, ", ", deadline), func(t *testing.T) {
				call := newCall(t)
				calltest.Failures(100, 50*time.Millisecond, deadline, func(ctx context.Context) error {
					err := call(ctx)
					if end, _ := ctx.Deadline(); time.Until(end) < want {
						t.Errorf("a call has left %v, want %v", time.Until(end), want)
					}
					return err
				})
			})
		}
	}
}
