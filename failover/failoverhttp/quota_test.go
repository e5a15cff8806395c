package failoverhttp_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// withQuota returns a client whose group has a single endpoint and a quota.
func withQuota(t *testing.T, c quota.Config, h http.HandlerFunc) (*http.Client, *quota.Limiter) {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	l, err := quota.New("vendor", c)
	if err != nil {
		t.Fatal(err)
	}
	g, err := failover.New("api", failover.Config{
		Endpoints: []failover.Endpoint{{URL: server.URL}}, Quotas: []*quota.Limiter{l}, Retry: retry.Policy{MaxAttempts: 3, BaseDelay: -1},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return &http.Client{Transport: failoverhttp.NewTransport(g, server.Client().Transport)}, l
}

// TestQuotaFollowsHeaders checks that the rate limit headers of a response are honored, whatever
// its status.
func TestQuotaFollowsHeaders(t *testing.T) {
	t.Parallel() // it waits for the provider
	calls := 0
	client, l := withQuota(t, quota.Config{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-RateLimit-Limit", "100")
		w.Header().Set("X-RateLimit-Remaining", "70")
		w.Header().Set("X-RateLimit-Reset", "3000")
		if calls++; calls == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	resp, err := client.Get("http://api/")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if x := l.Explain(); x.Limit.Count != 100 || x.Limit.Per != time.Hour || x.Sums.Refused != 1 || x.Sums.Used != 2 || resp.StatusCode != http.StatusOK {
		t.Errorf("after %d attempts with status %d: %+v", calls, resp.StatusCode, x)
	}
}

// TestQuotaUntilBodyEnds checks that a request holds its slot until its response has been read, and
// that a failed attempt releases its slot before the next one needs it.
func TestQuotaUntilBodyEnds(t *testing.T) {
	calls := 0
	client, l := withQuota(t, quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: -1}, func(w http.ResponseWriter, _ *http.Request) {
		if calls++; calls == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, "hello")
	})
	resp, err := client.Get("http://api/")
	if err != nil {
		t.Fatal(err)
	}
	if l.Allow() {
		t.Error("another request may go while the response is being read")
	}
	io.ReadAll(resp.Body)
	resp.Body.Close()
	if calls != 2 || !l.Allow() || l.Allow() {
		t.Errorf("after %d attempts not exactly one place is free", calls)
	}
}

// TestQuotaWithStalledBody checks that looking for a quota rejection in a stalled body does not
// prevent failover.
func TestQuotaWithStalledBody(t *testing.T) {
	for _, below := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			l, _ := quota.New("vendor", quota.Config{})
			c := failover.Config{Quotas: []*quota.Limiter{l}}
			base := http.RoundTripper(stub(func(r *http.Request) (*http.Response, error) {
				if r.URL.Host == "b" {
					return respond(200), nil
				}
				resp := respond(503)
				resp.Body, _ = io.Pipe()
				return resp, nil
			}))
			if below {
				c.Quotas, base = nil, quotahttp.NewTransport(base, func(*http.Request) []*quota.Limiter { return []*quota.Limiter{l} })
			}
			s, began := newSetup(t, c, base, "http://a", "http://b"), time.Now()
			if code, _ := read2(s.client.Get("http://svc/"))(t); code != 200 || time.Since(began) > time.Second/2 {
				t.Errorf("got %d after %v", code, time.Since(began))
			}
			time.Sleep(failoverhttp.DefaultDrainTimeout) // after which the first response is closed
		})
	}
}
