package failoverhttp_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

type layer = func(http.RoundTripper) http.RoundTripper

func twoAttempts(endpoints ...failover.Endpoint) failover.Config {
	return failover.Config{
		Endpoints: endpoints, Retry: retry.Policy{MaxAttempts: 2, BaseDelay: -1}, Queue: failover.QueueConfig{MaxWait: -1}, Budget: retry.BudgetConfig{Burst: 100},
	}
}

// groupLayer is the wrapper of the README, with AllHosts if there are no hosts.
func groupLayer(t *testing.T, service string, c failover.Config, hosts ...string) layer {
	return func(base http.RoundTripper) http.RoundTripper {
		g, err := failover.New(service, c)
		if err != nil {
			t.Fatal(err)
		}
		rt := failoverhttp.NewTransport(g, base)
		t.Cleanup(func() { _ = g.Close(); rt.CloseIdleConnections() })
		if len(hosts) > 0 {
			return rt.Only(hosts...)
		}
		return rt.AllHosts()
	}
}

func perHostLayer(t *testing.T, c failover.Config) layer {
	return func(base http.RoundTripper) http.RoundTripper {
		p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: c})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { p.CloseIdleConnections(); _ = p.Close() })
		return p
	}
}

// opaqueLayer copies a request, and appends /x to its path.
func opaqueLayer(next http.RoundTripper) http.RoundTripper {
	return stub(func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.URL.Path += "/x"
		return next.RoundTrip(r)
	})
}

func quotaLayer(limiters ...*quota.Limiter) layer {
	return func(next http.RoundTripper) http.RoundTripper {
		return quotahttp.NewTransport(next, func(*http.Request) []*quota.Limiter { return limiters })
	}
}

// requestLog records requests. As a RoundTripper it responds with 503.
type requestLog struct {
	mu   sync.Mutex
	seen []string
}

func (l *requestLog) add(s string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen = append(l.seen, s)
}

func (l *requestLog) RoundTrip(r *http.Request) (*http.Response, error) {
	l.add(r.URL.Host + r.URL.Path)
	return respond(503), nil
}

// wantGet checks which requests a GET causes.
func (l *requestLog) wantGet(t *testing.T, rt http.RoundTripper, url string, want ...string) {
	t.Helper()
	resp, err := (&http.Client{Transport: rt}).Get(url)
	read(t, resp, err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.seen, want) {
		t.Errorf("GET %s caused %q, want %q", url, l.seen, want)
	}
	l.seen = nil
}

// namedServer starts an HTTP/2 server for *.example.com that logs the TLS server name and responds
// with 503. The base connects to it whatever the address.
func namedServer(t *testing.T) (*requestLog, *http.Transport) {
	log := new(requestLog)
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		log.add(strings.TrimSuffix(r.TLS.ServerName, ".example.com"))
		w.WriteHeader(503)
	}))
	srv.EnableHTTP2 = true
	srv.StartTLS()
	t.Cleanup(srv.Close)
	base := srv.Client().Transport.(*http.Transport)
	base.TLSClientConfig.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	base.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, srv.Listener.Addr().String())
	}
	return log, base
}

func podOf(name string) failover.Config {
	return twoAttempts(failover.Endpoint{URL: "https://pod.test", Host: name + ".example.com"})
}

// TestStacksGuardOnce tries all stacks of three layers, named from the bottom up. The lowest is never
// opaque, because that would hide the TLS settings from all others.
func TestStacksGuardOnce(t *testing.T) {
	log, base := namedServer(t)
	names := []string{"a", "b", "hosts", "quota", "wrap", "opaque"}
	for i := range 5 * 6 * 6 {
		stack := []string{names[i/36], names[i/6%6], names[i%6]}
		if stack[1] == "opaque" && (stack[0] == "quota" || stack[0] == "wrap") {
			continue
		}
		t.Run(strings.Join(stack, ","), func(t *testing.T) {
			layers := map[string]layer{
				"a": groupLayer(t, "a", podOf("a"), "a"), "b": groupLayer(t, "b", podOf("b"), "b"),
				"hosts": perHostLayer(t, twoAttempts()), "quota": quotaLayer(), "opaque": opaqueLayer,
				"wrap": func(next http.RoundTripper) http.RoundTripper { return failoverhttp.Wrap(next, opaqueLayer) },
			}
			var rt http.RoundTripper = base
			for _, name := range stack {
				rt = layers[name](rt)
			}
			for _, name := range stack {
				if url := map[string]string{"a": "https://a/", "b": "https://b/", "hosts": "https://hosts.example.com/"}[name]; url != "" {
					log.wantGet(t, rt, url, name, name)
				}
			}
		})
	}
}

func TestStackChoosesTheGuard(t *testing.T) {
	at := func(host string) failover.Config { return twoAttempts(failover.Endpoint{URL: "http://" + host}) }
	only, all := groupLayer(t, "a", at("a/v1"), "a"), groupLayer(t, "all", at("all/v1"))
	for name, tc := range map[string]struct {
		outer, inner layer
		want         string
		times        int
	}{
		"twice with Only":             {only, only, "a/v1/", 2},
		"twice without Only":          {all, all, "all/v1/", 2},
		"Only over all":               {only, all, "a/v1/", 2},
		"all over Only":               {all, only, "all/v1/", 2},
		"any host over all":           {perHostLayer(t, twoAttempts()), all, "all/v1/", 2},
		"no URL over Only":            {groupLayer(t, "own", twoAttempts(failover.Endpoint{Name: "own"})), only, "a/v1/", 2},
		"an endpoint of both":         {groupLayer(t, "b", at("a")), only, "a/", 2},
		"an endpoint that is a group": {groupLayer(t, "regions", at("eu")), groupLayer(t, "eu", at("pod"), "eu"), "pod/", 4},
		"the same without Only":       {groupLayer(t, "regions", at("eu")), groupLayer(t, "eu", at("pod")), "pod/", 4},
	} {
		t.Run(name, func(t *testing.T) {
			log := new(requestLog)
			for _, rt := range []http.RoundTripper{tc.outer(tc.inner(log)), tc.outer(stub(tc.inner(log).RoundTrip))} {
				for range 2 {
					log.wantGet(t, rt, "http://a/", slices.Repeat([]string{tc.want}, tc.times)...)
				}
			}
		})
	}
}

func TestStackDropsTheOuterTimeoutOfAClaimedHost(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log, latency, hasty := new(requestLog), time.Duration(0), twoAttempts()
		hasty.Retry.AttemptTimeout = time.Second
		inner := groupLayer(t, "a", podOf("a"), "a")(stub(func(r *http.Request) (*http.Response, error) {
			time.Sleep(latency)
			return log.RoundTrip(r)
		}))
		hidden := perHostLayer(t, hasty)(stub(inner.RoundTrip))
		log.wantGet(t, hidden, "https://a", "pod.test", "pod.test")
		latency = 2 * time.Second
		log.wantGet(t, hidden, "https://a", "pod.test", "pod.test")
		log.wantGet(t, perHostLayer(t, hasty)(inner), "https://a", "pod.test", "pod.test")
	})
}

// fetchesToken returns a layer that first requests url with the same context.
func fetchesToken(url string) layer {
	return func(next http.RoundTripper) http.RoundTripper {
		return stub(func(r *http.Request) (*http.Response, error) {
			req, _ := http.NewRequestWithContext(r.Context(), "GET", url, nil)
			resp, err := next.RoundTrip(req)
			if err != nil {
				return nil, fmt.Errorf("token: %w", err)
			}
			_ = resp.Body.Close()
			return next.RoundTrip(r)
		})
	}
}

func TestStackGuardsATokenRequestSeparately(t *testing.T) {
	log, base := namedServer(t)
	outer, hosts, auth := groupLayer(t, "a", podOf("a"), "a"), perHostLayer(t, twoAttempts()), fetchesToken("https://auth.example.com/")
	log.wantGet(t, outer(auth(hosts(base))), "https://a/", "auth", "auth", "a", "auth", "auth", "a")
	log.wantGet(t, outer(failoverhttp.Wrap(hosts(base), auth)), "https://a/", "auth", "auth", "a", "auth", "auth", "a")
	log.wantGet(t, outer(failoverhttp.Wrap(base, auth)), "https://a/", "auth", "a", "auth", "a")
	log.wantGet(t, hosts(fetchesToken("http://a/token")(hosts(log))), "http://a/", "a/token", "a/token", "a/", "a/token", "a/token", "a/")
}

func TestStackGuardsARedirectSeparately(t *testing.T) {
	log := new(requestLog)
	base := stub(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "pod.test" {
			return respond(302, "Location", "https://hop/"), nil
		}
		if r.URL.Host == "hop" {
			return respond(302, "Location", "https://cdn/"), nil
		}
		return log.RoundTrip(r)
	})
	only, all, hosts := groupLayer(t, "a", podOf("a"), "a"), groupLayer(t, "a", podOf("a")), perHostLayer(t, twoAttempts())
	for _, rt := range []http.RoundTripper{only(hosts(base)), hosts(only(base)), all(all(hosts(base))), hosts(all(base))} {
		log.wantGet(t, rt, "https://a/", "cdn/", "cdn/")
	}
}

func TestStackChargesAQuotaOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: 1000, Per: time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		log, charge := new(requestLog), quotaLayer(l)
		log.wantGet(t, charge(groupLayer(t, "a", podOf("a"))(charge(stub(charge(log).RoundTrip)))), "https://a/", "pod.test/", "pod.test/")
		if used := l.Explain().Sums.Used; used != 2 {
			t.Errorf("2 requests have used %v of the quota", used)
		}
	})
}

func TestQuotaChargesTheRequestOfAResponseAgain(t *testing.T) {
	l, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: 1000, Per: time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	getTwice(t, quotaLayer(l)(stub(returnsRequest)))
	if used := l.Explain().Sums.Used; used != 2 {
		t.Errorf("2 requests have used %v of the quota", used)
	}
}

func TestStackAbandonsAnUnresponsiveConnection(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		url, silent, base := muted(t)
		inner := perHostLayer(t, twoAttempts())(quotaLayer()(nil))
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 2, AttemptTimeout: time.Second}}, inner, url)
		setDefaultTransport(t, base)
		t.Cleanup(s.transport.CloseIdleConnections)
		for range 2 {
			resp, err := s.client.Get("http://svc/")
			read(t, resp, err)
			silent.Store(new(resp.Header.Get("Conn")))
		}
	})
}
