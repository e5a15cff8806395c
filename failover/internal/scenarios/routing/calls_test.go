package routing

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// cutAfter is a body that breaks after some time.
type cutAfter time.Duration

func (d cutAfter) Read([]byte) (int, error) {
	time.Sleep(time.Duration(d))
	return 0, io.ErrUnexpectedEOF
}

func TestWhichCutsMoveCalls(t *testing.T) {
	oneWay := calltest.OneWay()
	for name, c := range map[string]struct {
		method string
		after  time.Duration
		mode   *failover.ActivePassive
		length int64
		moves  bool
	}{
		"a watch":                    {"GET", 5 * time.Second, nil, -1, true},
		"a watch that fails at once": {"GET", time.Second, nil, -1, true},
		"a result":                   {"POST", 15 * time.Second, nil, -1, true},
		"one-way, late":              {"POST", 15 * time.Second, oneWay, -1, false},
		"one-way, at once":           {"POST", ms, oneWay, -1, true},
		"one-way, with a length":     {"GET", 5 * time.Second, oneWay, 2, true},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			var moved atomic.Bool
			via := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{ActivePassive: c.mode}), calltest.Transport(func(r *http.Request) (*http.Response, error) {
				resp, err := calltest.Respond(func(*http.Request) int { return 200 })(r)
				if r.URL.Host == "a" {
					resp.Body, resp.ContentLength = io.NopCloser(cutAfter(c.after)), c.length
				} else {
					moved.Store(true)
				}
				return resp, err
			}))
			calltest.Failures(200, 300*ms, time.Minute, calltest.Request(via, c.method))
			if moved.Load() != c.moves {
				t.Errorf("calls move: %v", moved.Load())
			}
		})
	}
}

func TestSuccessfulProbeOutweighsEarlierReports(t *testing.T) {
	for _, replicas := range []int{1, 3} {
		live.InFleet(t, replicas, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
			var all sync.WaitGroup
			for _, member := range members {
				all.Go(func() {
					b := breaker.New("a", breaker.Config{Service: "api", Cluster: member, ConsecutiveFailures: 3, OpenTimeout: time.Second})
					defer b.Close()
					call := func(ctx context.Context) error {
						return b.Do(ctx, func(ctx context.Context) error { return calltest.Sleep(ctx, 50*ms) })
					}
					calltest.Failures(400, 20*ms, time.Second, call)
					time.Sleep(time.Second)
					for range 200 {
						b.Report(io.ErrUnexpectedEOF)
					}
					calltest.Failures(250, 20*ms, time.Second, call)
					if n := calltest.Failures(200, 20*ms, time.Second, call); n > 0 {
						t.Errorf("with %d replicas, %d calls are rejected after 5 s", replicas, n)
					}
				})
			}
			all.Wait()
		})
	}
}

func TestCallersThatGiveUpEarlyNeedLongerToSwitch(t *testing.T) {
	calltest.InVirtualTime(t, "one-way", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{ActivePassive: calltest.OneWay()})
		taking := func(d time.Duration) func(context.Context) error {
			return func(ctx context.Context) error {
				return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return calltest.Sleep(ctx, d) })
			}
		}
		calltest.Failures(50, 100*ms, 10*time.Second, taking(10*ms))
		calltest.Failures(7, 400*ms, 300*ms, taking(time.Second))
		calltest.WantActive(t, g, "a")
		calltest.Failures(25, 400*ms, 300*ms, taking(time.Second))
		calltest.WantActive(t, g, "b")
	})
}

func TestTimeoutsInAWrapper(t *testing.T) {
	twoWay := &failover.ActivePassive{TwoWay: true}
	for name, c := range map[string]struct {
		mode *failover.ActivePassive
		hang time.Duration
		want string
	}{"a slow token": {twoWay, 3 * time.Second, "a"}, "a hang": {twoWay, time.Minute, "b"}, "one-way": {calltest.OneWay(), time.Minute, "a"}} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			listener, server := bufconn.Listen(1<<16), &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
			go server.Serve(listener)
			defer server.Close()
			base := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.DialContext(ctx) }}
			begins := time.Now().Add(5 * time.Second)
			signer := failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
				return calltest.Transport(func(r *http.Request) (*http.Response, error) {
					if r.URL.Host == "a" && time.Now().After(begins) {
						calltest.Sleep(r.Context(), time.Until(begins.Add(c.hang)))
					}
					return next.RoundTrip(r)
				})
			})
			g := calltest.NewGroup(t, failover.Config{ActivePassive: c.mode, Retry: retry.Policy{AttemptTimeout: time.Second}})
			calltest.Failures(100, 200*ms, 5*time.Second, calltest.Request(failoverhttp.NewTransport(g, signer), "GET"))
			calltest.WantActive(t, g, c.want)
		})
	}
}

func TestMaxWaitLeavesTimeForAFallback(t *testing.T) {
	for _, attempts := range []int{1, 3} {
		calltest.InVirtualTime(t, fmt.Sprint(attempts), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{
				Endpoints: []failover.Endpoint{{Name: "a"}},
				Retry:     retry.Policy{MaxAttempts: attempts},
				Queue:     failover.QueueConfig{MaxWait: 400 * ms},
			})
			handler := make(chan struct{}, 1)
			call := func(ctx context.Context) error {
				err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
					handler <- struct{}{}
					defer func() { <-handler }()
					return calltest.Sleep(ctx, 10*ms)
				})
				if err != nil {
					return calltest.Sleep(ctx, 150*ms)
				}
				return nil
			}
			calltest.Failures(1000, 15*ms, time.Second, call)
			if n := calltest.Failures(3000, 5*ms, time.Second, call); n > 150 {
				t.Errorf("%d of 3000 calls miss their deadline", n)
			}
		})
	}
}
