package routing

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

func TestExcludedEndpointRelievesOnlyOneThatServesNothing(t *testing.T) {
	for _, status := range []int{429, 500} {
		for _, every := range []int64{1, 3} {
			calltest.InVirtualTime(t, fmt.Sprint(status, " for one in ", every), func(t *testing.T) {
				var relieved, atStandby atomic.Int64
				via := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{HealthCheck: failoverhttp.HealthCheck("/ready")}), calltest.Respond(func(r *http.Request) int {
					switch {
					case r.URL.Path == "/ready":
						return map[string]int{"a": 503, "b": 200}[r.URL.Host]
					case r.URL.Host == "a":
						relieved.Add(1)
					case atStandby.Add(1)%every == 0:
						return status
					}
					return 200
				}))
				time.Sleep(3 * time.Second)
				calltest.Failures(600, 100*ms, 2*time.Second, calltest.Request(via, "POST"))
				if n := relieved.Load(); every == 1 && n < 500 || every > 1 && n > 0 {
					t.Errorf("the excluded endpoint gets %d of 600 calls", n)
				}
			})
		}
	}
}

func TestWhichRejectedChecksAllowAFailover(t *testing.T) {
	for name, c := range map[string]struct {
		status int
		upFor  time.Duration // the primary rejects the check for this long, and then crashes
		want   string
	}{"only the standby lacks the page": {404, 0, "a"}, "both lack it": {404, 3 * time.Second, "b"}, "no credentials": {403, 0, "b"}} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			crash := time.Now().Add(c.upFor)
			g := calltest.NewGroup(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}, HealthCheck: failoverhttp.HealthCheck("/leader")})
			via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				switch {
				case r.URL.Host == "a" && time.Now().After(crash):
					return 0
				case r.URL.Path == "/leader":
					return c.status
				}
				return 200
			}))
			time.Sleep(c.upFor)
			calltest.Failures(100, 200*ms, 5*time.Second, calltest.Request(via, "POST"))
			calltest.WantActive(t, g, c.want)
		})
	}
}

func TestUnsupportedCheckFailsOnlyAfterItHasPassed(t *testing.T) {
	calltest.InVirtualTime(t, "priorities", func(t *testing.T) {
		lost := time.Now().Add(5 * time.Second)
		g := calltest.NewGroup(t, failover.Config{HealthCheck: failover.HealthCheck{Check: func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "a" && time.Now().Before(lost) {
				return nil
			}
			return checker.Rejected(healthcheck.ErrCannotRun)
		}}})
		time.Sleep(10 * time.Second)
		if failing := g.Explain().FailingChecks; len(failing) != 1 || failing[0].Endpoint != "a" {
			t.Errorf("the failing checks are %v", failing)
		}
	})
}

func TestCheckOfAProxyFindsTheHostThatServersAccept(t *testing.T) {
	for _, known := range []string{"api", "a b"} {
		calltest.InVirtualTime(t, known, func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{HealthCheck: failoverhttp.HealthCheck("/ready")})
			drained := time.Now().Add(6 * time.Second)
			via := failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
				if time.Now().After(drained) && r.URL.Host == "a" {
					if slices.Contains(strings.Fields(known), r.Host) {
						return 404
					}
					return 200 // This is the catch-all site.
				}
				if !slices.Contains(strings.Fields(known), r.Host) {
					return 404
				}
				return 200
			}))
			via.PreserveHost = true
			visit := must(http.NewRequestWithContext(t.Context(), "GET", "http://api/", nil))
			visit.Host = "visitor"
			must(via.RoundTrip(visit))
			time.Sleep(5 * time.Second)
			if failing := g.Explain().FailingChecks; len(failing) > 0 {
				t.Errorf("the failing checks are %v", failing)
			}
			time.Sleep(5 * time.Second)
			if failing := g.Explain().FailingChecks; len(failing) != 1 {
				t.Errorf("with a drained server, the failing checks are %v", failing)
			}
		})
	}
}

func TestExcludedSiblingRelievesARateLimit(t *testing.T) {
	calltest.InVirtualTime(t, "one in three requests gets 429", func(t *testing.T) {
		var excluded atomic.Bool
		var relieved, requests atomic.Int64
		siblings := []failover.Endpoint{{Name: "a", URL: "http://a"}, {Name: "b", URL: "http://b"}}
		g := calltest.NewGroup(t, failover.Config{Endpoints: siblings, HealthCheck: failoverhttp.HealthCheck("/ready")})
		call := calltest.Request(failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
			atExcluded := excluded.Load() && r.URL.Host == "a"
			switch {
			case r.URL.Path == "/ready" && atExcluded:
				return 503
			case r.URL.Path == "/ready":
			case atExcluded:
				relieved.Add(1)
			case !excluded.Load():
			case requests.Add(1)%3 == 0:
				return 429
			}
			return 200
		})), "POST")
		calltest.Failures(100, 100*ms, time.Second, call)
		excluded.Store(true)
		time.Sleep(3 * time.Second)
		calltest.Failures(600, 100*ms, time.Second, call)
		if n := relieved.Load(); n < 200 {
			t.Errorf("the excluded sibling gets %d of 600 calls", n)
		}
	})
}
