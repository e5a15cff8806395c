package quotahttp_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

func limiter(t *testing.T, c quota.Config) *quota.Limiter {
	t.Helper()
	l, err := quota.New("api", c)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// client returns a client whose requests to paths that begin with /api need a quota.
func client(t *testing.T, l *quota.Limiter, h http.HandlerFunc) (*http.Client, string) {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	transport := quotahttp.NewTransport(server.Client().Transport, func(r *http.Request) []*quota.Limiter {
		if strings.HasPrefix(r.URL.Path, "/api") {
			return []*quota.Limiter{l}
		}
		return nil
	})
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}, server.URL
}

func get(t *testing.T, c *http.Client, url string) (*http.Response, error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	return c.Do(req)
}

// TestTransport checks that the quota is chosen per request, and that other requests honor the
// provider's rejection of one.
func TestTransport(t *testing.T) {
	l := limiter(t, quota.Config{MaxWait: -1})
	c, url := client(t, l, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("RateLimit-Policy", `"hourly";q=5;w=3600`)
		w.Header().Set("RateLimit", `"hourly";r=0;t=1800`)
		switch r.URL.Path {
		case "/other":
		case "/api/first":
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, `{"reason": "userRateLimitExceeded"}`)
		default:
			t.Errorf("%s has no quota, and was sent", r.URL)
		}
	})
	for _, path := range []string{"/other", "/api/first", "/api/second"} {
		resp, err := get(t, c, url+path)
		if path == "/api/second" {
			if refused := new(quota.Error); !errors.As(err, &refused) || refused.State.Paused < 29*time.Minute {
				t.Errorf("got %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if body, err := io.ReadAll(resp.Body); err != nil || path == "/api/first" && !strings.Contains(string(body), "reason") {
			t.Errorf("the caller reads %q, %v", body, err)
		}
		resp.Body.Close()
	}
	if s := l.Explain(); s.Limit.Count != 5 || s.Limit.Per != time.Hour || s.Sums.Refused != 1 {
		t.Errorf("%+v", s)
	}
}

// TestConcurrencyLimit checks that a request counts until its response has been read.
func TestConcurrencyLimit(t *testing.T) {
	l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: -1})
	c, url := client(t, l, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
	for _, end := range []func(io.ReadCloser){
		func(b io.ReadCloser) { io.ReadAll(b) },
		func(b io.ReadCloser) { b.Close(); b.Close() },
	} {
		resp, err := get(t, c, url+"/api")
		if err != nil {
			t.Fatal(err)
		}
		if l.Allow() {
			t.Error("another request may go while the response is being read")
		}
		if resp, err := get(t, c, url+"/other"); err != nil {
			t.Error(err)
		} else {
			resp.Body.Close()
		}
		end(resp.Body)
		if !l.Allow() || l.Allow() {
			t.Error("not exactly one place is free")
		}
		l.Release()
	}
}

// TestNotSent checks that a request that reaches no server costs nothing.
func TestNotSent(t *testing.T) {
	l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Hour}})
	c, url := client(t, l, func(http.ResponseWriter, *http.Request) {})
	if resp, err := get(t, c, "http://"+clustertest.RefusingAddr(t)+"/api"); err == nil {
		resp.Body.Close()
		t.Fatal("somebody answers")
	}
	resp, err := get(t, c, url+"/api")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestSlotIsReleasedWithoutBody checks that a request without a response body ends with RoundTrip,
// whatever the base does.
func TestSlotIsReleasedWithoutBody(t *testing.T) {
	l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: -1})
	for name, base := range map[string]roundTripper{
		"no body":  func(*http.Request) (*http.Response, error) { return &http.Response{Body: http.NoBody}, nil },
		"nil body": func(*http.Request) (*http.Response, error) { return &http.Response{}, nil },
		"nothing":  func(*http.Request) (*http.Response, error) { return nil, nil },
		"a panic":  func(*http.Request) (*http.Response, error) { panic("oh") },
	} {
		func() {
			defer func() {
				if r := recover(); (r != nil) != (name == "a panic") {
					t.Errorf("%s: %v", name, r)
				}
			}()
			c := http.Client{Transport: quotahttp.NewTransport(base, func(*http.Request) []*quota.Limiter { return []*quota.Limiter{l} })}
			_, _ = get(t, &c, "http://vendor/") // there is nothing to close
		}()
		if !l.Allow() {
			t.Fatalf("%s: the place is not free", name)
		}
		l.Release()
	}
}
