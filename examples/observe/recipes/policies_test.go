package recipes

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregjones/httpcache"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func guarded(t *testing.T, c failover.Config, base http.RoundTripper) http.RoundTripper {
	c.Endpoints = []failover.Endpoint{{URL: "http://svc.test"}}
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return failoverhttp.NewTransport(g, base)
}

func fetch(t *testing.T, via http.RoundTripper) bool {
	resp, err := via.RoundTrip(httptest.NewRequestWithContext(t.Context(), "GET", "http://svc.test/", nil))
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.StatusCode == 200
}

func TestPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, polls := time.Now(), 0
		err := poll(t.Context(), func(context.Context) (bool, error) { polls++; return polls == 21, nil })
		if err != nil || time.Since(start) != 20*time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}

func TestBulkhead(t *testing.T) {
	hang := func(r *http.Request) (*http.Response, error) { <-r.Context().Done(); return nil, r.Context().Err() }
	for _, server := range []roundTripFunc{respond(503, ""), hang} {
		synctest.Test(t, func(t *testing.T) {
			var c failover.Config
			if err := withBulkhead(&c, "svc", 10); err != nil {
				t.Fatal(err)
			}
			via := guarded(t, c, server)
			var held atomic.Int32
			for range 500 {
				held.Add(1)
				go func() { fetch(t, via); held.Add(-1) }()
				time.Sleep(10 * time.Millisecond)
			}
			synctest.Wait()
			if n := held.Load(); n < 10 || n > 20 {
				t.Errorf("%d callers are held", n)
			}
		})
	}
}

func TestHTTPCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := 200
		cache := httpcache.NewMemoryCacheTransport()
		cache.Transport = belowCache(guarded(t, failover.Config{}, roundTripFunc(func(r *http.Request) (*http.Response, error) {
			resp, err := respond(status, "value")(r)
			resp.Header = http.Header{"Cache-Control": {"max-age=0, stale-if-error=600"}, "Date": {time.Now().UTC().Format(http.TimeFormat)}}
			return resp, err
		})))
		start := time.Now()
		for i := range 20 {
			if !fetch(t, cache) || time.Since(start) > time.Second {
				t.Fatalf("request %d has failed or waited", i)
			}
			status = 503
		}
	})
}

func TestInjectedFaultsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		base := withFaults(respond(200, ""), func(*http.Request) bool { attempts++; return attempts == 1 })
		if ok := fetch(t, guarded(t, failover.Config{}, base)); !ok || attempts != 2 {
			t.Errorf("success: %v, after %d attempts", ok, attempts)
		}
	})
}
