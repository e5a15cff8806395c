package failoverhttp_test

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

func TestKeyStaysAtItsServerOnEveryPath(t *testing.T) {
	providers := func(t *testing.T, base http.RoundTripper) *failoverhttp.Transport {
		return transportTo(t, base, failover.Config{}, providerOne, providerOther)
	}
	for name, build := range map[string]func(*testing.T, http.RoundTripper) http.RoundTripper{
		"a route for each call": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			rt, route := providers(t, base), ""
			rt.Route = func(*http.Request) string {
				route += "r"
				return route
			}
			return rt
		},
		"below a PerHost": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return perHostOver(t, providers(t, base))
		},
		"hidden below a PerHost": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return perHostOver(t, stub(providers(t, base).RoundTrip))
		},
		"above a PerHost": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return providers(t, perHostOver(t, base))
		},
		"below a group without a URL": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return transportTo(t, providers(t, base), failover.Config{}, failover.Endpoint{Name: "only"})
		},
		"a quota for each endpoint": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			of := map[string][]*quota.Limiter{providerOne.URL: {oneAMinute(t)}}
			c := failover.Config{QuotasOf: func(e failover.Endpoint) []*quota.Limiter { return of[e.URL] }}
			return transportTo(t, base, c, providerOne, providerOther)
		},
		"a quota in the base": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			of := map[string][]*quota.Limiter{"one.example": {oneAMinute(t)}}
			return providers(t, quotahttp.NewTransport(base, func(r *http.Request) []*quota.Limiter { return of[r.URL.Host] }))
		},
		"another zone": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return transportTo(t, base, failover.Config{Zone: "a"}, failover.Endpoint{URL: providerOne.URL, Zone: "a"}, failover.Endpoint{URL: providerOther.URL, Zone: "b"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				log := &chargeLog{respond: func(n int, r *http.Request) (*http.Response, error) {
					switch {
					case n == 1:
						return nil, io.ErrUnexpectedEOF
					case r.Host == "one.example":
						return nil, grouptest.ErrClosedPort
					}
					return respond(200), nil
				}}
				rt := build(t, log)
				for range 10 {
					charge(t, rt, 5*time.Second, "order-1")
				}
				log.wantOnlyAt(t, "one.example")
				if got := charge(t, rt, 5*time.Second, "order-2"); got != 200 {
					t.Errorf("another key got status %d, want 200", got)
				}
			})
		})
	}
}

// The first call ends before its request has left, so the SDK's retry may go to the standby.
func TestUnsentCallLeavesItsKeyFree(t *testing.T) {
	hang := func(ctx context.Context) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for name, dial := range map[string]func(context.Context) (net.Conn, error){
		"a dial that hangs": hang,
		"a closed port":     func(context.Context) (net.Conn, error) { return nil, grouptest.ErrClosedPort },
		"a bad certificate": func(context.Context) (net.Conn, error) { return nil, x509.UnknownAuthorityError{} },
	} {
		for body, replayable := range map[string]bool{"replayable": true, "streamed": false} {
			t.Run(name+"/"+body, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}})
					base := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return dial(t.Context()) }}
					ctx, cancel := context.WithTimeout(retry.WithMaxAttempts(t.Context(), 1), time.Second)
					defer cancel()
					req := request(t, http.MethodPost, "http://svc/", "amount=5").WithContext(ctx)
					req.Header.Set("Idempotency-Key", "order-1")
					if !replayable {
						req.Body, req.GetBody = io.NopCloser(io.MultiReader(strings.NewReader("amount=5"))), nil
					}
					if resp, err := failoverhttp.NewTransport(g, base).RoundTrip(req); err == nil {
						_ = resp.Body.Close()
						t.Fatal("the first call has succeeded")
					}
					if err := g.Update([]failover.Endpoint{providerOther}); err != nil {
						t.Fatal(err)
					}
					healthy := stub(func(*http.Request) (*http.Response, error) { return respond(200), nil })
					if got := charge(t, failoverhttp.NewTransport(g, healthy), time.Second, "order-1"); got != 200 {
						t.Errorf("got status %d, want 200 from the other server", got)
					}
				})
			})
		}
	}
}

// A wrapper gets a token through the same group, with the context of a keyed attempt.
func TestNestedRequestDoesNotInheritTheKey(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var rt http.RoundTripper
		rt = transportTo(t, stub(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				resp, err := rt.RoundTrip(request(t, http.MethodGet, "http://svc/token", "").WithContext(r.Context()))
				if err != nil {
					return nil, err
				}
				_ = resp.Body.Close()
			}
			if r.URL.Host == "one.example" && r.Method == http.MethodGet {
				return nil, grouptest.ErrClosedPort
			}
			return respond(200), nil
		}), failover.Config{}, providerOne, providerOther)
		if got := charge(t, rt, 5*time.Second, "order-1"); got != 200 {
			t.Errorf("got status %d, want 200 with the standby's token", got)
		}
	})
}

func perHostOver(t *testing.T, base http.RoundTripper) http.RoundTripper {
	p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func oneAMinute(t *testing.T) *quota.Limiter {
	l, err := quota.New("one", quota.Config{Limit: quota.Limit{Count: 1, Per: time.Minute}})
	if err != nil {
		t.Fatal(err)
	}
	return l
}
