package routing

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

func TestSlowAPIWithoutTimeouts(t *testing.T) {
	calltest.InVirtualTime(t, "30 to 90 s", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
		var sent atomic.Int64
		failed := calltest.Failures(300, time.Second, time.Hour, func(ctx context.Context) error {
			return g.Do(context.WithoutCancel(ctx), func(ctx context.Context, _ failover.Endpoint) error {
				return calltest.Sleep(ctx, time.Duration(30+sent.Add(1)*37%61)*time.Second)
			})
		})
		if failed > 0 {
			t.Errorf("%d of 300 calls have failed", failed)
		}
	})
}

// Until it ends, a slow response looks like a hang. A program without timeouts must still fail over.
func TestHangWithoutTimeoutsCausesASwitch(t *testing.T) {
	for latency, within := range map[time.Duration]time.Duration{20 * ms: 15 * time.Second, 2 * time.Second: 105 * time.Second} {
		calltest.InVirtualTime(t, latency.String(), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})
			hangsFrom := time.Now().Add(20 * time.Second)
			untimed, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(20*time.Second+within+5*time.Second, cancel).Stop()
			failed := calltest.Failures(20+int(within.Seconds()), time.Second, time.Hour, func(context.Context) error {
				return g.Do(untimed, func(ctx context.Context, e failover.Endpoint) error {
					if e.Name == "a" && time.Now().After(hangsFrom) {
						return calltest.Sleep(ctx, time.Hour)
					}
					return calltest.Sleep(ctx, latency)
				})
			})
			calltest.WantActive(t, g, "b")
			if failed > 0 {
				t.Errorf("%d calls have failed", failed)
			}
		})
	}
}

func TestImpatientCallersCostOthersNothing(t *testing.T) {
	calltest.InVirtualTime(t, "latency rises above their deadline", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
		taking := func(latency time.Duration) func(context.Context) error {
			return func(ctx context.Context) error {
				return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return calltest.Sleep(ctx, latency) })
			}
		}
		calltest.Failures(300, 50*ms, 250*ms, taking(20*ms))
		var impatient sync.WaitGroup
		impatient.Go(func() { calltest.Failures(600, 50*ms, 250*ms, taking(350*ms)) })
		if failed := calltest.Failures(60, 503*ms, 5*time.Second, taking(350*ms)); failed > 0 {
			t.Errorf("%d of 60 patient calls have failed", failed)
		}
		impatient.Wait()
	})
}

// The slow pod gets about five calls before the fault, and must then take all. In up to 3 % of the runs it is
// ejected as unresponsive just before it responds to them, and up to 90 calls fail.
func TestSlowerSiblingTakesOver(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		calltest.InVirtualTime(t, http.StatusText(status), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{
				Endpoints: []failover.Endpoint{{URL: "http://fast"}, {URL: "http://slow"}},
				Retry:     retry.Policy{AttemptTimeout: time.Second},
			})
			faultBegins := time.Now().Add(10 * time.Second)
			via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				if r.URL.Host == "slow" {
					time.Sleep(200 * ms)
				} else if time.Now().After(faultBegins) {
					return status
				}
				return http.StatusOK
			}))
			if failed := calltest.Failures(2000, 20*ms, 5*time.Second, calltest.Request(via, http.MethodGet)); failed > 200 {
				t.Errorf("%d of 2000 calls have failed", failed)
			}
		})
	}
}
