package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// onlyServer returns a client for a group with one endpoint.
func onlyServer(t *testing.T, c failover.Config, server http.RoundTripper) *http.Client {
	c.Endpoints = []failover.Endpoint{{URL: "http://server"}}
	return &http.Client{Transport: failoverhttp.NewTransport(calltest.NewGroup(t, c), server)}
}

// statusWithin makes a call with an optional idempotency key, and returns its status, or 0 after an error.
func statusWithin(ctx context.Context, client *http.Client, deadline time.Duration, key string) int {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://server/", nil)
	if key != "" {
		req.Method = http.MethodPost
		req.Header.Set("Idempotency-Key", key)
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// The process starts during the failures, and its first response is a fast one. All proper responses are 404.
func TestRandomFailuresOfACacheAreRetried(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var requests, failed atomic.Int64
		client := onlyServer(t, failover.Config{}, calltest.Respond(func(*http.Request) int {
			n := requests.Add(1)
			if n > 1 && rand.New(rand.NewPCG(uint64(n), 1)).Float64() < 0.3 {
				return http.StatusServiceUnavailable
			}
			time.Sleep(time.Duration(min(n, 5)) * 10 * time.Millisecond)
			return http.StatusNotFound
		}))
		times := testbed.Arrivals(1, 0, 20, 30*time.Second)
		testbed.Drive(t.Context(), time.Now(), times, func(int) {
			if statusWithin(t.Context(), client, 5*time.Second, "") != http.StatusNotFound {
				failed.Add(1)
			}
		})
		if n := int(failed.Load()); n > len(times)/50 {
			t.Errorf("%d of %d calls have failed, want at most 2 %%", n, len(times))
		}
	})
}

func TestAPauseThatWasWaitedOutIsFollowedByARetry(t *testing.T) {
	for _, c := range []struct {
		pause         int
		maxRetryAfter time.Duration
	}{{9, 0}, {10, 0}, {20, time.Minute}, {29, time.Minute}} {
		virtualtime.Test(t, func(t *testing.T) {
			requests := 0
			server := calltest.Transport(func(*http.Request) (*http.Response, error) {
				if requests++; requests > 1 {
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
				}
				return &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {strconv.Itoa(c.pause)}}, Body: http.NoBody}, nil
			})
			client := onlyServer(t, failover.Config{Retry: retry.Policy{MaxRetryAfter: c.maxRetryAfter}}, server)
			if got := statusWithin(t.Context(), client, time.Minute, ""); got != http.StatusOK {
				t.Errorf("after a pause of %d s the status is %d, want 200", c.pause, got)
			}
		})
	}
}

// Each write takes 10 s. A proxy gives up after one, and the server returns 409 until it has the result.
// Reads succeed meanwhile.
func TestKeyedWritesDoNotStarveEachOther(t *testing.T) {
	for _, rate := range []float64{5, 30} {
		virtualtime.Test(t, func(t *testing.T) {
			var ends sync.Map
			client := onlyServer(t, failover.Config{}, calltest.Respond(func(r *http.Request) int {
				if r.Method == http.MethodGet {
					return http.StatusOK
				}
				end, known := ends.LoadOrStore(r.Header.Get("Idempotency-Key"), time.Now().Add(10*time.Second))
				if !known {
					time.Sleep(time.Second)
					return http.StatusGatewayTimeout
				}
				time.Sleep(10 * time.Millisecond)
				if time.Now().Before(end.(time.Time)) {
					return http.StatusConflict
				}
				return http.StatusOK
			}))
			var reader sync.WaitGroup
			defer reader.Wait()
			reader.Go(func() {
				testbed.Drive(t.Context(), time.Now(), testbed.Arrivals(1, 1, 5*rate, 50*time.Second), func(int) {
					statusWithin(t.Context(), client, time.Second, "")
				})
			})
			var failed atomic.Int64
			times := testbed.Arrivals(1, 0, rate, 30*time.Second)
			testbed.Drive(t.Context(), time.Now(), times, func(i int) {
				if statusWithin(t.Context(), client, 30*time.Second, fmt.Sprint("order-", i)) != http.StatusOK {
					failed.Add(1)
				}
			})
			if n := int(failed.Load()); n > len(times)/50 {
				t.Errorf("at %v writes a second, %d of %d have failed; want at most 2 %%", rate, n, len(times))
			}
		})
	}
}
