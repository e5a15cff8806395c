package failoverhttp_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// offline returns a transport that fails the test instead of dialing.
func offline(t *testing.T) *http.Transport {
	return &http.Transport{TLSClientConfig: new(tls.Config), DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
		t.Errorf("a request for %s has bypassed the mock", addr)
		return nil, errors.New("offline")
	}}
}

func setDefaultTransport(t *testing.T, rt http.RoundTripper) {
	old := http.DefaultTransport
	http.DefaultTransport = rt
	t.Cleanup(func() { http.DefaultTransport = old })
}

// TestRegisteredProtocol goes through an outage with retries, hedges, timeouts and probes.
func TestRegisteredProtocol(t *testing.T) {
	for _, e := range []failover.Endpoint{{URL: "http://a.test"}, {URL: "https://a.test"}, {URL: "https://a.test", Host: "name.test"}} {
		for _, wrap := range []layer{func(rt http.RoundTripper) http.RoundTripper { return rt }, quotaLayer()} {
			virtualtime.Test(t, func(t *testing.T) {
				base, start := offline(t), time.Now()
				c := failover.Config{Endpoints: []failover.Endpoint{e}, Retry: retry.Policy{AttemptTimeout: time.Second, Hedge: &retry.Hedge{Delay: 100 * ms}}}
				client := &http.Client{Transport: groupLayer(t, "a", c)(wrap(base))}
				mock := stub(func(r *http.Request) (*http.Response, error) {
					switch age := time.Since(start); {
					case age < 2*time.Second:
						<-r.Context().Done()
						return nil, r.Context().Err()
					case age < 20*time.Second:
						return respond(503), nil
					}
					return respond(200), nil
				})
				base.RegisterProtocol("http", mock)
				base.RegisterProtocol("https", mock)
				for ; time.Since(start) < time.Minute; time.Sleep(time.Second) {
					if resp, err := client.Get("http://a/"); err == nil {
						read(t, resp, err)
					}
				}
				resp, err := client.Get("http://a/")
				if code, _ := read(t, resp, err); code != 200 {
					t.Errorf("status %d after the outage", code)
				}
			})
		}
	}
}

func TestRegisteredProtocolThatDeclines(t *testing.T) {
	srv := server(t, statuses(503, 200))
	base, offered := new(http.Transport), ""
	base.RegisterProtocol("http", stub(func(r *http.Request) (*http.Response, error) {
		body, _ := io.ReadAll(r.Body)
		offered += string(body)
		return nil, http.ErrSkipAltProtocol
	}))
	rt := groupLayer(t, "a", twoAttempts(failover.Endpoint{URL: srv.URL}))(base)
	resp, err := rt.RoundTrip(request(t, "GET", "http://a/", "x"))
	if code, _ := read(t, resp, err); code != 200 || offered != "xx" {
		t.Errorf("status %d, and the protocol read %q", code, offered)
	}
}

// withNilBase returns a transport of each kind that makes two attempts for http://a.test.
func withNilBase(t *testing.T) []http.RoundTripper {
	group := groupLayer(t, "a", twoAttempts(failover.Endpoint{URL: "http://a.test", Host: "name.test"}))
	wrapped := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return stub(next.RoundTrip) })
	return []http.RoundTripper{group(nil), group(wrapped), group(quotaLayer()(nil)), perHostLayer(t, twoAttempts())(nil)}
}

func TestDefaultTransportReplacedLater(t *testing.T) {
	setDefaultTransport(t, offline(t))
	for _, rt := range withNilBase(t) {
		for range 2 {
			log := new(requestLog)
			http.DefaultTransport = stub(log.RoundTrip)
			log.wantGet(t, rt, "http://a.test", "a.test", "a.test")
		}
	}
}

func TestDefaultTransportIsOurs(t *testing.T) {
	log := new(requestLog)
	setDefaultTransport(t, log)
	direct, wrapped := withNilBase(t), withNilBase(t)
	for i := range direct {
		for want, rt := range map[string]http.RoundTripper{"a.test": direct[i], "a.test/x": opaqueLayer(wrapped[i])} {
			http.DefaultTransport = rt
			new(http.Client).CloseIdleConnections()
			for range 2 {
				log.wantGet(t, nil, "http://a.test", want, want)
			}
		}
	}
}

func TestDefaultTransportIsOurWrapper(t *testing.T) {
	log := new(requestLog)
	setDefaultTransport(t, log)
	http.DefaultTransport = quotaLayer()(nil)
	log.wantGet(t, perHostLayer(t, twoAttempts())(nil), "http://a.test", "a.test", "a.test")
	log.wantGet(t, nil, "http://a.test", "a.test")
}

func returnsRequest(r *http.Request) (*http.Response, error) {
	resp := respond(200)
	resp.Request = r
	return resp, nil
}

// getTwice sends a request and then that of its response, as a client that polls may do.
func getTwice(t *testing.T, rt http.RoundTripper) {
	r := request(t, "GET", "http://a.test/", "")
	for range 2 {
		resp, err := rt.RoundTrip(r)
		read(t, resp, err)
		r = resp.Request
	}
}

func TestDefaultTransportGetsTheRequestOfAResponse(t *testing.T) {
	setDefaultTransport(t, offline(t))
	rt := groupLayer(t, "b", podOf("b"), "b")(nil)
	http.DefaultTransport = stub(returnsRequest)
	getTwice(t, rt)
}

func TestDefaultTransportEncodesABodyOnce(t *testing.T) {
	for _, rewinds := range []bool{true, false} {
		var got []byte
		setDefaultTransport(t, stub(func(r *http.Request) (*http.Response, error) {
			got, _ = io.ReadAll(r.Body)
			return respond(200), r.Body.Close()
		}))
		inner := perHostLayer(t, twoAttempts())(nil)
		http.DefaultTransport = stub(func(r *http.Request) (*http.Response, error) {
			body, _ := io.ReadAll(r.Body)
			_ = r.Body.Close()
			r, _ = http.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), strings.NewReader("("+string(body)+")"))
			if !rewinds {
				r.GetBody = nil
			}
			var resp *http.Response
			var err error
			var sender sync.WaitGroup // Another goroutine hides the loop until the request comes back.
			sender.Go(func() { resp, err = inner.RoundTrip(r) })
			sender.Wait()
			return resp, err
		})
		resp, err := http.DefaultClient.Do(request(t, "POST", "http://a.test/", "x"))
		if rewinds {
			if read(t, resp, err); string(got) != "(x)" {
				t.Errorf("the server got %q", got)
			}
		} else if got != nil || err == nil || !strings.Contains(err.Error(), "body twice") {
			t.Errorf("without GetBody the server got %q, and the error is %v", got, err)
		}
	}
}

type embedsQuota struct{ *quotahttp.Transport }

func (e embedsQuota) RoundTrip(r *http.Request) (*http.Response, error) {
	return opaqueLayer(e.Transport).RoundTrip(r)
}

func TestBaseThatEmbedsOurWrapper(t *testing.T) {
	log := new(requestLog)
	base := embedsQuota{quotaLayer()(log).(*quotahttp.Transport)}
	log.wantGet(t, perHostLayer(t, twoAttempts())(base), "http://a.test", "a.test/x", "a.test/x")
}

func TestStackPassesOnHealthChecks(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base, checks := offline(t), make(chan time.Time, 100)
		base.RegisterProtocol("https", stub(func(*http.Request) (*http.Response, error) {
			checks <- time.Now()
			return respond(503), nil
		}))
		setDefaultTransport(t, offline(t))
		inner := perHostLayer(t, twoAttempts())(nil)
		setDefaultTransport(t, base)
		c := podOf("a")
		c.HealthCheck = failoverhttp.HealthCheck("/healthz")
		groupLayer(t, "a", c)(inner)
		if first, second := <-checks, <-checks; first.Equal(second) {
			t.Error("the inner transport has retried a check")
		}
	})
}
