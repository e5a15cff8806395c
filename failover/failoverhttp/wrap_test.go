package failoverhttp_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestWrap checks that a base loses no features through Wrap: pods are verified by the name in
// their certificate, and an unresponsive connection is abandoned. Each attempt passes through each
// wrapper once.
func TestWrap(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		url, silent, plain := muted(t)
		passed := 0
		mark := func(next http.RoundTripper) http.RoundTripper {
			return stub(func(r *http.Request) (*http.Response, error) {
				passed++
				r.Header.Add("Mark", "1")
				if n := len(r.Header["Mark"]); n > 2 {
					t.Errorf("an attempt has %d marks", n)
				}
				return next.RoundTrip(r)
			})
		}
		s := newSetup(t, failover.Config{
			Endpoints: []failover.Endpoint{{URL: url, Host: "www.example.com"}},
			Retry:     retry.Policy{AttemptTimeout: 200 * ms},
		}, failoverhttp.Wrap(failoverhttp.Wrap(plain, mark), mark))
		t.Cleanup(s.transport.CloseIdleConnections)
		for range 2 { // the second call reuses the connection, which is unresponsive
			resp, err := s.client.Get("http://svc/")
			if err != nil {
				t.Fatal(err)
			}
			conn := resp.Header.Get("Conn")
			if _, body := read(t, resp, nil); body != "HTTP/2.0 for www.example.com" {
				t.Error(body)
			}
			silent.Store(&conn)
		}
		s.Want(t, success, failure, success)
		if passed != 6 {
			t.Errorf("3 attempts have passed %d wrappers, want 6", passed)
		}
	})
}

// The server runs a POST and then goes down, so the wrapper's own request is refused.
func TestRefusalOfAWrappersRequestRepeatsNoWrite(t *testing.T) {
	get := func(via http.RoundTripper, r *http.Request, url string) (*http.Response, error) {
		own, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, url, nil)
		return via.RoundTrip(own)
	}
	then := func(next, via http.RoundTripper, r *http.Request, url string) (*http.Response, error) {
		if resp, err := next.RoundTrip(r); err == nil {
			_ = resp.Body.Close()
		}
		return get(via, r, url)
	}
	for name, wrapper := range map[string]func(next, own http.RoundTripper, r *http.Request) (*http.Response, error){
		"another host": func(next, _ http.RoundTripper, r *http.Request) (*http.Response, error) {
			return then(next, next, r, "http://receipts.example/")
		},
		"the same host": func(next, _ http.RoundTripper, r *http.Request) (*http.Response, error) {
			return then(next, next, r, "http://one.example/status")
		},
		"its own transport": func(next, own http.RoundTripper, r *http.Request) (*http.Response, error) {
			return then(next, own, r, "http://one.example/status")
		},
		"a rewritten request": func(next, _ http.RoundTripper, r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Method = http.MethodPut
			return then(next, next, r, "http://one.example/status")
		},
		"a concurrent request": func(next, own http.RoundTripper, r *http.Request) (*http.Response, error) {
			time.AfterFunc(10*ms, func() { _, _ = get(own, r, "http://audit.example/") })
			return next.RoundTrip(r)
		},
	} {
		for _, crashes := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					var writes atomic.Int32
					base := pipeServer(t, func(_ int, w http.ResponseWriter, r *http.Request) {
						_, _ = io.Copy(io.Discard, r.Body)
						writes.Add(1)
						time.Sleep(20 * ms)
						if crashes {
							panic(http.ErrAbortHandler)
						}
						w.Header().Set("Connection", "close")
					})
					dial := base.DialContext
					base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
						if writes.Load() > 0 && addr != "other.example:80" {
							return nil, grouptest.ErrClosedPort
						}
						return dial(ctx, network, addr)
					}
					own := &http.Transport{DialContext: base.DialContext}
					wrapped := failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
						return stub(func(r *http.Request) (*http.Response, error) { return wrapper(next, own, r) })
					})
					rt := transportTo(t, wrapped, failover.Config{}, providerOne, providerOther)
					defer rt.CloseIdleConnections()
					if resp, err := rt.RoundTrip(request(t, http.MethodPost, "http://svc/", "amount=5")); err == nil {
						_ = resp.Body.Close()
					}
					if got := writes.Load(); got != 1 {
						t.Errorf("the write has run %d times, want once", got)
					}
				})
			})
		}
	}
}

// The server runs a POST, and the wrapper's own request is then rejected by a breaker.
func TestRejectionOfAWrappersRequestRepeatsNoWrite(t *testing.T) {
	for name, key := range map[string][]string{"unmarked": nil, "keyed": {"order-1"}} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var atPrimary, atStandby atomic.Int32
				base := pipeServer(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
					_, _ = io.Copy(io.Discard, r.Body)
					if r.Host == "one.example" {
						atPrimary.Add(1)
					} else {
						atStandby.Add(1)
					}
				})
				rt := transportTo(t, failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
					return stub(func(r *http.Request) (*http.Response, error) {
						if resp, err := next.RoundTrip(r); err == nil {
							_ = resp.Body.Close()
						}
						return nil, fmt.Errorf("no receipt: %w", &breaker.OpenError{Service: "receipts"})
					})
				}), failover.Config{}, providerOne, providerOther)
				defer rt.CloseIdleConnections()
				req := request(t, http.MethodPost, "http://svc/", "amount=5")
				req.Header["Idempotency-Key"] = key
				resp, err := rt.RoundTrip(req)
				if err == nil {
					_ = resp.Body.Close()
				}
				if err == nil || retry.NotSent(err) {
					t.Errorf("got %v, want the error of a request that was sent", err)
				}
				if atStandby.Load() > 0 || key == nil && atPrimary.Load() != 1 {
					t.Errorf("the write has run %d times at the primary, and %d at the standby", atPrimary.Load(), atStandby.Load())
				}
			})
		})
	}
}
