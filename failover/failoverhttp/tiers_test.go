package failoverhttp_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestUpstreamTiersDuringOutage fails the last of three tiers for ten seconds of virtual time.
// Calls that do not need it continue, the upstream tiers are not throttled, and it gets few failed
// attempts. TestThreeTiers counts retries where no breaker opens.
func TestUpstreamTiersDuringOutage(t *testing.T) {
	testenv.ThoroughOnly(t)
	testenv.ParallelCPUBound(t)
	const tiers, replicas = 3, 4
	const every, begins, ends, last = 10 * time.Millisecond, 4 * time.Second, 14 * time.Second, 30 * time.Second
	for _, tc := range []struct {
		fault string
		serve http.HandlerFunc // the last tier's handler during the outage
		least float64          // minimum success ratio during the outage
		most  float64          // maximum attempts at the last tier per call
		phi   float64          // minimum admit ratio of the upstream tiers, which shed calls that would time out
	}{
		{"refuses", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }, 0, 0.6, 1}, // with the probes of four wait queues
		{"refuses half", func(w http.ResponseWriter, _ *http.Request) {
			if random.N(2) == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}, .99, 2.25, 1},
		{"hangs", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, 0, .5, .8},
	} {
		t.Run(tc.fault, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				start := time.Now()
				var arrived atomic.Int64
				serve := func(w http.ResponseWriter, r *http.Request) {
					if now := time.Since(start); now >= begins && now < ends {
						arrived.Add(1)
						tc.serve(w, r)
					}
				}
				servers := nearby{}
				var clients []http.RoundTripper // of the upstream tier
				var above []*failover.Group
				for tier := tiers; tier > 0; tier-- {
					var c failover.Config
					c.Retry.AttemptTimeout = time.Second
					for i := range replicas {
						host := fmt.Sprintf("tier%d-%d", tier, i)
						if tier < tiers {
							serve = relay(t, clients[i])
						}
						servers[host] = retryhttp.Internal(http.HandlerFunc(serve))
						c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: host, URL: "http://" + host, Internal: true})
					}
					clients = nil
					for range replicas {
						g, err := failover.New(fmt.Sprint("tier", tier), c)
						if err != nil {
							t.Fatal(err)
						}
						clients = append(clients, failoverhttp.NewTransport(g, servers).AllHosts())
						if tier < tiers {
							above = append(above, g)
						}
					}
				}

				var calls sync.WaitGroup
				var due, ok atomic.Int64 // calls that need the last tier, while it fails
				for i := range int(last / every) {
					time.Sleep(every)
					path, now := "/", time.Since(start)
					if i%10 == 0 {
						path = own
					}
					well := path == own || now < begins-time.Second || now > ends+5*time.Second
					calls.Go(func() {
						ctx, end := context.WithTimeout(context.Background(), 3*time.Second)
						defer end()
						status := ask(ctx, t, clients[i%replicas], path)
						if well && status != http.StatusOK {
							t.Errorf("after %v a call to %s ends with %d", now, path, status)
						}
						if path != own && now >= begins && now < ends {
							due.Add(1)
							if status == http.StatusOK {
								ok.Add(1)
							}
						}
					})
				}
				calls.Wait()
				share, attempts := float64(ok.Load())/float64(due.Load()), float64(arrived.Load())/float64(due.Load())
				t.Logf("%.2f of %d calls succeed, with %.2f attempts a call", share, due.Load(), attempts)
				if share < tc.least || attempts > tc.most {
					t.Errorf("%v of the calls succeed, and the last tier gets %v attempts a call; want %v at least, and %v at most", share, attempts, tc.least, tc.most)
				}
				for _, g := range above {
					for _, d := range grouptest.Decisions(g) {
						if d.AdmitRatio < tc.phi {
							t.Errorf("%s is restricted: %+v", d.Endpoint, d)
						}
					}
				}
			})
		})
	}
}

// own is the path of requests that the first tier serves without a downstream call.
const own = "/own"

// relay returns a server whose responses depend on the next tier.
func relay(t *testing.T, next http.RoundTripper) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != own {
			w.WriteHeader(ask(r.Context(), t, next, "/"))
		}
	}
}

// ask makes a call, and returns the status of its response, or 502 if there is none.
func ask(ctx context.Context, t *testing.T, client http.RoundTripper, path string) int {
	resp, err := client.RoundTrip(request(t, "GET", "http://svc"+path, "").WithContext(ctx))
	if err != nil {
		return http.StatusBadGateway
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

// nearby sends requests to in-process servers, chosen by host. The servers see only the request's
// headers and its cancellation.
type nearby map[string]http.Handler

func (n nearby) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, end := context.WithCancel(context.Background())
	defer end()
	defer context.AfterFunc(r.Context(), end)()
	time.Sleep(10 * time.Millisecond)
	w := httptest.NewRecorder()
	n[r.URL.Host].ServeHTTP(w, r.Clone(ctx))
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}
