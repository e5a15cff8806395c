package failoverhttp_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/retry"
)

// TestRefusedStream checks that a request that an HTTP/2 server refuses unprocessed fails over at
// once, whatever its method, and does not count towards MaxAttempts.
func TestRefusedStream(t *testing.T) {
	var refused atomic.Int32
	full := refuses(t, &refused)
	well := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if b, err := io.ReadAll(r.Body); err != nil || r.Method == http.MethodPost && string(b) != "body" {
			t.Errorf("the body is %q, %v", b, err)
		}
	}))
	well.EnableHTTP2 = true
	well.StartTLS()
	t.Cleanup(well.Close)
	for _, timeout := range []bool{false, true} {
		base := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // one of our own
		t.Cleanup(base.CloseIdleConnections)
		c := failover.Config{Retry: retry.Policy{MaxAttempts: 1}}
		if timeout {
			c.Retry.AttemptTimeout = time.Minute
		}
		s := newSetup(t, c, base, full.URL, well.URL)
		refused.Store(0)
		resp, err := s.client.Get("http://svc/")
		if code, _ := read2(resp, err)(t); code != 200 {
			t.Errorf("GET got %d", code)
		}
		resp, err = s.client.Post("http://svc/", "text/plain", strings.NewReader("body"))
		if code, _ := read2(resp, err)(t); code != 200 {
			t.Errorf("POST got %d", code)
		}
		if n := refused.Load(); n != 6 {
			t.Errorf("%d requests were refused, want three a call", n)
		}
	}
}

// TestFullConnection has an HTTP/2 server refuse requests beyond its stream limit and accept them a
// moment later. That costs no attempt, and does not count against the server.
func TestFullConnection(t *testing.T) {
	srv := newRaw(t, func(_ net.Listener, c net.Conn) { testserver.RefuseFirst(c, 2) })
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		base := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // one of our own
		t.Cleanup(base.CloseIdleConnections)
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, srv.URL)
		if code, _ := read2(s.client.Do(request(t, method, "http://svc/", "body")))(t); code != 200 {
			t.Errorf("%s got %d", method, code)
		}
		s.Want(t, success)
	}
}

// refuses starts a server that refuses and counts all requests.
func refuses(t *testing.T, refused *atomic.Int32) *httptest.Server {
	return newRaw(t, func(_ net.Listener, c net.Conn) { testserver.ServeRefusing(c, func() { refused.Add(1) }) })
}

// newRaw starts a server that hands each HTTP/2 connection to serve, together with its listener.
func newRaw(t *testing.T, serve func(net.Listener, net.Conn)) *httptest.Server {
	srv := httptest.NewUnstartedServer(nil)
	srv.TLS = &tls.Config{NextProtos: []string{http2.NextProtoTLS}} //nolint:gosec // only this test talks to it
	srv.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		http2.NextProtoTLS: func(_ *http.Server, c *tls.Conn, _ http.Handler) { serve(srv.Listener, c) },
	}
	srv.StartTLS()
	t.Cleanup(srv.Close)
	return srv
}

// TestFullConnectionWithoutTLS uses another kind of base, which resends the request by itself.
func TestFullConnectionWithoutTLS(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			context.AfterFunc(t.Context(), func() { _ = c.Close() })
			go testserver.RefuseFirst(c, 1)
		}
	}()
	base := &http2.Transport{AllowHTTP: true, DialTLSContext: func(ctx context.Context, network, addr string, _ *tls.Config) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	t.Cleanup(base.CloseIdleConnections)
	s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, "http://"+l.Addr().String())
	if code, _ := read2(s.client.Do(request(t, http.MethodPost, "http://svc/", "body")))(t); code != 200 {
		t.Errorf("got %d", code)
	}
}

// TestLeavingPod checks that a request to a pod that is shutting down fails over without a token,
// whatever its method, if the pod has refused it unprocessed. A proxy may keep accepting
// connections while it shuts down; it gets the request three times.
func TestLeavingPod(t *testing.T) {
	well := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(well.Close)
	for name, tc := range map[string]struct {
		gone bool
		want int32 // requests at the pod
	}{"gone": {true, 1}, "draining": {false, 3}} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			t.Run(name+" "+method, func(t *testing.T) {
				var asked atomic.Int32
				old := newRaw(t, func(l net.Listener, c net.Conn) {
					testserver.RefuseAndLeave(c, func() {
						asked.Add(1)
						if tc.gone {
							_ = l.Close()
						}
					})
				})
				base := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // one of our own
				t.Cleanup(base.CloseIdleConnections)
				c := free()
				c.Retry.MaxAttempts = 1
				s := newSetup(t, c, base, old.URL, well.URL)
				req, err := http.NewRequestWithContext(t.Context(), method, "http://svc/", strings.NewReader("body"))
				if err != nil {
					t.Fatal(err)
				}
				if code, _ := read2(s.client.Do(req))(t); code != 200 {
					t.Errorf("got %d", code)
				}
				if n := asked.Load(); n != tc.want {
					t.Errorf("the pod got %d requests, want %d", n, tc.want)
				}
			})
		}
	}
}

// TestBaseThatSendsTwoRequests checks that a base may send two requests for one on the same
// connection, for example to get what it needs for signing the second. This resembles a resend
// after a refused HTTP/2 stream, but must not be treated as one.
func TestBaseThatSendsTwoRequests(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor == 2 != http2 {
				t.Errorf("protocol %s", r.Proto)
			}
		}))
		srv.EnableHTTP2 = http2
		srv.StartTLS()
		t.Cleanup(srv.Close)
		inner := srv.Client().Transport
		var conns []net.Addr
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, stub(func(r *http.Request) (*http.Response, error) {
			ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
				conns = append(conns, c.Conn.LocalAddr())
			}})
			first, err := inner.RoundTrip(r.WithContext(ctx))
			if err != nil {
				return nil, err
			}
			_, _ = io.Copy(io.Discard, first.Body)
			_ = first.Body.Close()
			return inner.RoundTrip(r.WithContext(ctx))
		}), srv.URL)
		if code, _ := read2(s.client.Get("http://svc/"))(t); code != 200 || len(conns) != 2 || conns[0].String() != conns[1].String() {
			t.Errorf("got %d on connections from %v", code, conns)
		}
	}
}
