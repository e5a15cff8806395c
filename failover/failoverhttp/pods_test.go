package failoverhttp_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// pods starts a server at each of n addresses, all behind the name payments.test. With a
// certificate they speak TLS, and HTTP/2 if h2 is set.
func pods(t *testing.T, n int, cert *tls.Certificate, h2 bool, h http.Handler) (dns *dnstest.Zone, servers []*httptest.Server, ips []string, port int) {
	t.Helper()
	dns = dnstest.Listen(t)
	listeners, ips, port := testserver.Listen(t, n)
	for _, l := range listeners {
		s := httptest.NewUnstartedServer(h)
		_ = s.Listener.Close()
		s.Listener, s.EnableHTTP2 = l, h2
		if cert != nil {
			s.TLS = &tls.Config{Certificates: []tls.Certificate{*cert}}
			s.StartTLS()
		} else {
			s.Start()
		}
		t.Cleanup(s.Close)
		servers = append(servers, s)
	}
	set(dns, ips...)
	return dns, servers, ips, port
}

func set(dns *dnstest.Zone, ips ...string) {
	records := make([]any, len(ips))
	for i, ip := range ips {
		records[i] = ip
	}
	dns.Set("payments.test.", records...)
}

// found waits until the group has endpoints at these addresses and no others.
func found(t *testing.T, g *failover.Group, ips ...string) {
	t.Helper()
	latest := make(chan []string, 1000)
	defer g.Watch(func(list []failover.Endpoint) {
		var at []string
		for _, e := range list {
			ip, _, _ := net.SplitHostPort(e.Name)
			at = append(at, ip)
		}
		slices.Sort(at)
		latest <- at
	})()
	want := slices.Sorted(slices.Values(ips))
	for late := time.After(60 * time.Second); ; {
		select {
		case at := <-latest:
			if slices.Equal(at, want) {
				return
			}
		case <-late:
			t.Fatalf("in use are %+v, want %q", g.Explain().Endpoints, want)
		}
	}
}

// TestPods calls the pods behind a DNS name. Each pod has its own connections and gets requests
// that are addressed to the name, which is the only one in its certificate.
func TestPods(t *testing.T) {
	cert, pool := testserver.Certificate(t, "payments.test")
	for _, tc := range []struct {
		name, scheme string
		h2           bool
	}{{"http", "http", false}, {"https", "https", false}, {"HTTP/2", "https", true}} {
		t.Run(tc.name, func(t *testing.T) {
			type request struct{ at, host, name, path, cookie string }
			var mu sync.Mutex
			var got []request
			conns := map[string]string{} // the address that each connection led to
			var port int
			h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				at := r.Context().Value(http.LocalAddrContextKey).(net.Addr).String()
				q := request{at: at, host: r.Host, path: r.URL.Path, cookie: r.Header.Get("Cookie")}
				if r.TLS != nil {
					q.name = r.TLS.ServerName
				}
				mu.Lock()
				got = append(got, q)
				conns[r.RemoteAddr] = at
				mu.Unlock()
				switch {
				case (r.ProtoMajor == 2) != tc.h2:
					http.Error(w, r.Proto, http.StatusHTTPVersionNotSupported)
				case r.URL.Path == "/v1/old":
					w.Header().Set("Set-Cookie", "a=1; Domain=payments.test")
					http.Redirect(w, r, fmt.Sprintf("%s://payments.test:%d/v1/new", tc.scheme, port), http.StatusFound)
				}
			})
			var c *tls.Certificate
			if tc.scheme == "https" {
				c = &cert
			}
			dns, _, ips, p := pods(t, 3, c, tc.h2, h)
			port = p
			base := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, ForceAttemptHTTP2: tc.h2}
			base.DialContext = (&net.Dialer{Resolver: dns.Resolver()}).DialContext
			s := newSetup(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{
				{URL: fmt.Sprintf("dns+%s://Payments.test.:%d/v1", tc.scheme, port)},
			}}, base)
			defer s.group.Close()
			defer s.transport.CloseIdleConnections()
			get := func(path string) {
				t.Helper()
				resp, err := s.client.Get("http://svc" + path)
				if code, body := read(t, resp, err); code != http.StatusOK {
					t.Fatalf("%s: %d %s", path, code, body)
				}
			}
			get("/first") // whether or not the first lookup has ended
			found(t, s.group, ips...)
			for range 40 {
				get("/a")
			}
			s.client.Jar, _ = cookiejar.New(nil)
			get("/old")
			mu.Lock()
			defer mu.Unlock()
			at := map[string]bool{}
			name := ""
			if c != nil {
				name = "payments.test"
			}
			for _, r := range got {
				at[r.at] = true
				if r.host != fmt.Sprintf("payments.test:%d", port) || r.name != name || !strings.HasPrefix(r.path, "/v1/") {
					t.Errorf("a request was %+v", r)
				}
			}
			if last := got[len(got)-1]; last.path != "/v1/new" || last.cookie != "a=1" {
				t.Errorf("the request after the redirect was %+v", last)
			}
			if len(at) != 3 || len(conns) > 4 { // the first request may have had a connection of its own
				t.Errorf("requests reached %v on %d connections", at, len(conns))
			}
		})
	}
}

// TestHostOfOtherBases checks that a base that is not an *http.Transport verifies the certificate
// against the address, unless it sets the name itself. The error explains that, and counts against
// no endpoint.
func TestHostOfOtherBases(t *testing.T) {
	cert, pool := testserver.Certificate(t, "payments.test")
	_, _, ips, port := pods(t, 1, &cert, false, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	e := failover.Endpoint{URL: fmt.Sprintf("https://%s:%d", ips[0], port), Host: "payments.test"}
	for name, well := range map[string]bool{"": false, "payments.test": true} {
		inner := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: name}}
		s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{e}}, stub(inner.RoundTrip))
		resp, err := s.client.Get("http://svc/")
		if well {
			read(t, resp, err)
			s.Want(t, success)
		} else if err == nil || !strings.Contains(err.Error(), `and not for its Host "payments.test"`) {
			t.Errorf("the call ended with %v", err)
		} else {
			s.Want(t, neutral)
		}
		inner.CloseIdleConnections()
	}
}

// TestProxyByHost checks that the proxy is chosen by a pod's name and not by its address.
func TestProxyByHost(t *testing.T) {
	srv := server(t, statuses(http.StatusOK))
	var mu sync.Mutex
	var asked []string
	base := &http.Transport{Proxy: func(r *http.Request) (*url.URL, error) {
		mu.Lock()
		defer mu.Unlock()
		asked = append(asked, r.URL.Host)
		return nil, nil
	}}
	s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: srv.URL, Host: "payments.test"}}}, base)
	defer s.transport.CloseIdleConnections()
	resp, err := s.client.Get("http://svc/")
	read(t, resp, err)
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(asked, []string{"payments.test"}) {
		t.Errorf("the proxy was asked for %q", asked)
	}
}

// TestNewConnectionsKeepHTTP2 checks that the copy of a base that uses HTTP/2 by default also uses
// it.
func TestNewConnectionsKeepHTTP2(t *testing.T) {
	cert, pool := testserver.Certificate(t, "payments.test")
	_, _, ips, port := pods(t, 1, &cert, true, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, again := r.Header["Again"]; !again && r.URL.Path == "/unwell" {
			w.WriteHeader(http.StatusServiceUnavailable) // the next attempt has a connection of its own
		}
		_, _ = io.WriteString(w, r.Proto)
	}))
	base := new(http.Transport)
	base.CloseIdleConnections() // sets up HTTP/2
	base.TLSClientConfig.RootCAs = pool
	s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{
		{URL: fmt.Sprintf("https://%s:%d", ips[0], port), Host: "payments.test"},
	}, Retry: retry.Policy{MaxAttempts: 2}}, base)
	defer s.transport.CloseIdleConnections()
	for _, path := range []string{"/", "/unwell"} {
		resp, err := s.client.Get("http://svc" + path)
		if _, body := read(t, resp, err); body != "HTTP/2.0" {
			t.Errorf("%s was answered by %s", path, body)
		}
	}
}

// TestRollingReplacement replaces pods one by one under load while DNS lags: it still lists removed
// pods, and lacks new ones. No call fails.
func TestRollingReplacement(t *testing.T) {
	// Callers that never pause take all cores, and would disturb other tests.
	n, pause := 10, time.Duration(0)
	if !testenv.Slow() {
		t.Parallel()
		n, pause = 6, 5*ms
	}
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	dns, servers, ips, port := pods(t, 2*n, nil, false, h)
	set(dns, ips[:n]...)
	s := newSetup(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: fmt.Sprintf("dns+http://payments.test.:%d", port)}}},
		&http.Transport{MaxIdleConnsPerHost: 8, DialContext: (&net.Dialer{Resolver: dns.Resolver()}).DialContext})
	defer s.group.Close()
	defer s.transport.CloseIdleConnections()
	found(t, s.group, ips[:n]...)
	stop := make(chan struct{})
	var callers sync.WaitGroup
	calls := make([]int, 4)
	for i := range calls {
		callers.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(pause):
				}
				resp, err := s.client.Get("http://svc/")
				if err != nil {
					t.Errorf("a call was lost: %v", err)
					return
				}
				_ = resp.Body.Close()
				calls[i]++
			}
		})
	}
	for i := range n {
		servers[i].Close() // the old pod is gone, and DNS lists it still
		if lag := i - 2; lag >= 0 {
			set(dns, ips[lag+1:n+lag+1]...)
			dns.Await(t, "payments.test.", 2)
		}
	}
	set(dns, ips[n:]...)
	found(t, s.group, ips[n:]...)
	close(stop)
	callers.Wait()
	sum := 0
	for _, c := range calls {
		sum += c
	}
	t.Logf("%d calls, none lost", sum)
}
