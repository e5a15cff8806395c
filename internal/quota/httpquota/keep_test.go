package httpquota_test

import (
	"context"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func respond(status int) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("text")), Request: r}, nil
	})
}

func withGroup(base http.RoundTripper, quotas ...*quota.Limiter) *failoverhttp.Transport {
	c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Quotas: quotas}
	return failoverhttp.NewTransport(must(failover.New("api", c)), base)
}

func withQuota(base http.RoundTripper, l *quota.Limiter) http.RoundTripper {
	return quotahttp.NewTransport(base, func(*http.Request) []*quota.Limiter { return []*quota.Limiter{l} })
}

func twoSlots() *quota.Limiter {
	return must(quota.New("api", quota.Config{Limit: quota.Limit{Count: 2}}))
}

func newRequest(ctx context.Context) *http.Request {
	return must(http.NewRequestWithContext(ctx, http.MethodGet, "http://api.test", nil))
}

func wantFree(t *testing.T, l *quota.Limiter, want int) {
	t.Helper()
	synctest.Wait()
	free := 0
	for l.Allow() {
		free++
	}
	l.ReleaseN(free)
	if free != want {
		t.Errorf("%d slots are free, want %d", free, want)
	}
}

// forEachStack runs a test with each way to apply a quota of two slots to a client.
func forEachStack(t *testing.T, status int, test func(*testing.T, *http.Client, *quota.Limiter)) {
	base := respond(status)
	for name, stack := range map[string]func(*quota.Limiter) http.RoundTripper{
		"group":                func(l *quota.Limiter) http.RoundTripper { return withGroup(base, l) },
		"quotahttp":            func(l *quota.Limiter) http.RoundTripper { return withQuota(base, l) },
		"quotahttp in a group": func(l *quota.Limiter) http.RoundTripper { return withGroup(withQuota(base, l)) },
		"group in a group":     func(l *quota.Limiter) http.RoundTripper { return withGroup(withGroup(base, l)) },
		"AttemptTimeout": func(l *quota.Limiter) http.RoundTripper {
			c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Quotas: []*quota.Limiter{l}}
			c.Retry.AttemptTimeout = time.Second
			return failoverhttp.NewTransport(must(failover.New("api", c)), base)
		},
		"PerHost": func(l *quota.Limiter) http.RoundTripper {
			return must(failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{Quotas: []*quota.Limiter{l}}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := twoSlots()
				test(t, &http.Client{Transport: stack(l)}, l)
			})
		})
	}
}

func TestSlotEndsWithItsRequest(t *testing.T) {
	for _, by := range []string{"context", "Client.Timeout", "Request.Cancel"} {
		t.Run(by, func(t *testing.T) {
			forEachStack(t, http.StatusOK, func(t *testing.T, client *http.Client, l *quota.Limiter) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				req := newRequest(ctx)
				switch by {
				case "context":
					time.AfterFunc(time.Minute, cancel)
				case "Client.Timeout":
					client.Timeout = time.Minute
				case "Request.Cancel":
					cancelled := make(chan struct{})
					req.Cancel = cancelled
					time.AfterFunc(time.Minute, func() { close(cancelled) })
				}
				l.Allow() // A second release would free this slot.
				resp, err := client.Do(req)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(59 * time.Second)
				wantFree(t, l, 0)
				time.Sleep(2 * time.Second)
				wantFree(t, l, 1)
				_ = resp.Body.Close()
				wantFree(t, l, 1)
			})
		})
	}
}

func TestUpgradedConnectionKeepsItsSlot(t *testing.T) {
	forEachStack(t, http.StatusSwitchingProtocols, func(t *testing.T, client *http.Client, l *quota.Limiter) {
		ctx, cancel := context.WithCancel(t.Context())
		resp, err := client.Do(newRequest(ctx))
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		wantFree(t, l, 1)
		_ = resp.Body.Close()
		wantFree(t, l, 2)
	})
}

func TestInterruptedCallbackFreesTheSlot(t *testing.T) {
	interrupting := func(transport *failoverhttp.Transport) http.RoundTripper {
		transport.RetryResponse = func(*http.Response) bool { runtime.Goexit(); return false }
		return transport
	}
	base := respond(http.StatusOK)
	for name, stack := range map[string]func(*quota.Limiter) http.RoundTripper{
		"group":           func(l *quota.Limiter) http.RoundTripper { return interrupting(withGroup(base, l)) },
		"above quotahttp": func(l *quota.Limiter) http.RoundTripper { return interrupting(withGroup(withQuota(base, l))) },
		"inner group":     func(l *quota.Limiter) http.RoundTripper { return withGroup(interrupting(withGroup(base, l))) },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := twoSlots()
				go func() {
					if resp, err := stack(l).RoundTrip(newRequest(t.Context())); err == nil {
						_ = resp.Body.Close()
					}
					t.Error("RoundTrip has returned")
				}()
				wantFree(t, l, 2)
			})
		})
	}
}

func TestInterruptedWrapperFreesTheSlot(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := twoSlots()
		limited := withQuota(respond(http.StatusOK), l)
		var afterResponse func()
		transport := withGroup(roundTripper(func(r *http.Request) (*http.Response, error) {
			defer afterResponse()
			return limited.RoundTrip(r)
		}))
		for _, afterResponse = range []func(){func() {}, runtime.Goexit} { // The first request reveals the quota.
			go func() {
				if resp, err := transport.RoundTrip(newRequest(t.Context())); err == nil {
					_ = resp.Body.Close()
				}
			}()
			wantFree(t, l, 2)
		}
	})
}
