package failoverhttp_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
)

// lossyConn drops what is written to it once lost is set.
type lossyConn struct {
	net.Conn
	lost *atomic.Bool
}

func (c lossyConn) Write(p []byte) (int, error) {
	if c.lost.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// configuredServer is an HTTP/2 server, and a base that golang.org/x/net/http2 has configured.
type configuredServer struct {
	base     *http.Transport
	settings *xhttp2.Transport
	failures atomic.Int32 // how many more requests get a 503
	lost     atomic.Bool  // the connections have died silently
}

func newConfiguredServer(t *testing.T, handler http.HandlerFunc) *configuredServer {
	s := new(configuredServer)
	l := bufconn.Listen(1 << 16)
	srv := &httptest.Server{Listener: l, EnableHTTP2: true, Config: &http.Server{
		ErrorLog: quietLog,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if s.failures.Add(-1) >= 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			handler(w, r)
		}),
	}}
	srv.StartTLS()
	t.Cleanup(srv.Close)
	t.Cleanup(srv.CloseClientConnections)
	s.base = &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: srv.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			c, err := l.DialContext(ctx)
			return lossyConn{c, &s.lost}, err
		},
	}
	var err error
	if s.settings, err = xhttp2.ConfigureTransports(s.base); err != nil {
		t.Fatal(err)
	}
	return s
}

// get makes a call to an endpoint with the given Host.
func (s *configuredServer) get(t *testing.T, host string) (*http.Response, error) {
	c := failover.Config{Endpoints: []failover.Endpoint{{URL: "https://127.0.0.1", Host: host}}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	return newSetup(t, c, s.base).client.Do(request(t, http.MethodGet, "http://svc/", "").WithContext(ctx))
}

func TestCopiesKeepTheSettingsOfXNet(t *testing.T) {
	for name, tc := range map[string]struct {
		host     string
		failures int32
	}{
		"the base":              {},
		"a copy for a Host":     {host: "example.com"},
		"a copy for a retry":    {failures: 1},
		"a copy of such a copy": {host: "example.com", failures: 1},
	} {
		// watch returns how long a response stays open on a connection that has died.
		watch := func(t *testing.T, configure func(*configuredServer)) time.Duration {
			s := newConfiguredServer(t, func(w http.ResponseWriter, r *http.Request) {
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			s.failures.Store(tc.failures)
			configure(s)
			began := time.Now()
			resp, err := s.get(t, tc.host)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			s.lost.Store(true)
			_, _ = io.Copy(io.Discard, resp.Body)
			return time.Since(began).Round(time.Second)
		}
		inBubble(t, name+"/pings", func(t *testing.T) {
			got := watch(t, func(s *configuredServer) {
				s.settings.ReadIdleTimeout, s.settings.PingTimeout = 20*time.Second, 3*time.Second
			})
			if got != 23*time.Second {
				t.Errorf("the watch has ended after %v, want 23s", got)
			}
		})
		inBubble(t, name+"/no pings", func(t *testing.T) {
			if got := watch(t, func(*configuredServer) {}); got != time.Hour {
				t.Errorf("the watch has ended after %v, want it to last until its deadline", got)
			}
		})
		inBubble(t, name+"/DisableCompression", func(t *testing.T) {
			s := newConfiguredServer(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.WriteString(w, r.Header.Get("Accept-Encoding"))
			})
			s.failures.Store(tc.failures)
			s.settings.DisableCompression = true
			if _, accepted := read2(s.get(t, tc.host))(t); accepted != "" {
				t.Errorf("the request accepts %q", accepted)
			}
		})
		inBubble(t, name+"/MaxHeaderListSize", func(t *testing.T) {
			s := newConfiguredServer(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Long", strings.Repeat("x", 2000))
			})
			s.failures.Store(tc.failures)
			s.settings.MaxHeaderListSize = 1000
			if _, err := s.get(t, tc.host); err == nil {
				t.Error("a header beyond the limit was accepted")
			}
		})
	}
}
