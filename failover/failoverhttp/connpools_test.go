package failoverhttp_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// connID is the context key under which a test server stores the ID of a connection.
type connID struct{}

// TestUnresponsiveConnections checks that after two attempts have timed out on old connections, no
// other connection of that age is used for the same endpoint, and that no call fails. Connections
// to other endpoints are kept.
func TestUnresponsiveConnections(t *testing.T) { virtualtime.Test(t, unresponsiveConnections) }

func unresponsiveConnections(t *testing.T) {
	const idle = 10
	var silent atomic.Bool
	var met, conns, others atomic.Int32
	meet := meeting(idle)
	moved := servePipes(t, &http.Server{
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connID{}, conns.Add(1))
		},
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(ms) // The transport orders requests by their times, which must differ.
			if !silent.Load() {
				meet()
			} else if r.Context().Value(connID{}).(int32) <= idle {
				met.Add(1)
				<-r.Context().Done()
			}
		}),
	})
	well := pipeServer(t, func(int, http.ResponseWriter, *http.Request) { time.Sleep(ms) })
	base := &http.Transport{MaxIdleConnsPerHost: idle}
	base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == "well:80" {
			others.Add(1)
			return well.DialContext(ctx, network, addr)
		}
		return moved.DialContext(ctx, network, addr)
	}
	t.Cleanup(base.CloseIdleConnections)
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: 200 * ms}}
	a, b := newSetup(t, c, base, "http://moved"), newSetup(t, c, base, "http://well")
	t.Cleanup(a.transport.CloseIdleConnections)
	get := func(s *setup) {
		t.Helper()
		if code, _ := read2(s.client.Get("http://svc/"))(t); code != 200 {
			t.Errorf("got %d", code)
		}
	}
	together(idle, func() { get(a) })
	get(b)
	silent.Store(true)
	for range 5 {
		get(a)
	}
	if n := met.Load(); n != 2 {
		t.Errorf("%d attempts went to a connection that had fallen silent", n)
	}
	if get(b); others.Load() != 1 || conns.Load() != idle+3 {
		t.Errorf("%d connections to the endpoint, %d to another", conns.Load(), others.Load())
	}
}

// TestOneSlowRequest checks that a request which takes too long costs one connection, and not all
// that are idle.
func TestOneSlowRequest(t *testing.T) {
	const idle = 10
	meet := meeting(idle)
	srv, conns := counting(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			<-r.Context().Done()
			return
		}
		meet()
	})
	base := &http.Transport{MaxIdleConnsPerHost: idle}
	t.Cleanup(base.CloseIdleConnections)
	s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, srv.URL)
	t.Cleanup(s.transport.CloseIdleConnections)
	get := func() { _, _ = read2(s.client.Get("http://svc/"))(t) }
	for range 3 {
		together(idle, get)
		req := request(t, "GET", "http://svc/slow", "")
		if resp, err := s.client.Do(req.WithContext(retry.WithAttemptTimeout(t.Context(), 100*ms))); err == nil {
			_ = resp.Body.Close()
			t.Errorf("got %s", resp.Status)
		}
	}
	if n := conns.Load(); n != idle+2 {
		t.Errorf("%d connections, want one more for each slow request", n)
	}
}

// meeting returns a function that returns once n goroutines have called it.
func meeting(n int) func() {
	var mu sync.Mutex
	here, all := 0, make(chan struct{})
	return func() {
		mu.Lock()
		now := all
		if here++; here == n {
			close(all)
			here, all = 0, make(chan struct{})
		}
		mu.Unlock()
		<-now
	}
}

func together(n int, call func()) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(call)
	}
	calls.Wait()
}

// muted starts an HTTP/2 server that never responds on the connection whose ID is in silent. The
// response header Conn has the ID of a request's connection. base dials the server and trusts its
// certificate.
//
// The server is in memory, so that tests can run in virtual time. In real time, a TLS handshake on
// a busy machine can outlast their attempt timeouts.
func muted(t *testing.T) (url string, silent *atomic.Pointer[string], base *http.Transport) {
	silent = new(atomic.Pointer[string])
	var conns atomic.Int32
	l := bufconn.Listen(1 << 16) // Unlike HTTP/1 (see pipeServer), HTTP/2 needs no read deadlines.
	srv := &httptest.Server{Listener: l, Config: &http.Server{
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connID{}, fmt.Sprint(conns.Add(1)))
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(ms) // The transport orders requests by their times, which must differ.
			id := r.Context().Value(connID{}).(string)
			if conn := silent.Load(); conn != nil && *conn == id {
				<-r.Context().Done()
			}
			w.Header().Set("Conn", id)
			_, _ = io.WriteString(w, r.Proto+" for "+r.TLS.ServerName)
		}),
	}}
	t.Cleanup(srv.Close)
	srv.EnableHTTP2 = true
	srv.StartTLS()
	base = srv.Client().Transport.(*http.Transport)
	base.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return l.DialContext(ctx) }
	return "https://127.0.0.1", silent, base
}

// TestUnresponsiveConnectionOfAnotherBase checks that an unresponsive HTTP/2 connection is
// abandoned even if the base is not an *http.Transport, such as an instrumented one. The attempt
// that asks for a new connection still uses the old one.
func TestUnresponsiveConnectionOfAnotherBase(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		url, silent, base := muted(t)
		s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 200 * ms}}, stub(base.RoundTrip), url)
		for range 2 {
			resp, err := s.client.Get("http://svc/")
			if err != nil {
				t.Fatal(err)
			}
			conn := resp.Header.Get("Conn")
			read(t, resp, nil)
			silent.Store(&conn)
		}
		s.Want(t, success, failure, failure, success)
	})
}

// TestConfiguredHTTP2 checks that a base that golang.org/x/net/http2 has configured does not share
// its connections with its copies. An unresponsive connection is abandoned, and each server name
// has its own.
func TestConfiguredHTTP2(t *testing.T) { virtualtime.Test(t, configuredHTTP2) }

func configuredHTTP2(t *testing.T) {
	url, silent, known := muted(t)
	base := &http.Transport{DialContext: known.DialContext, TLSClientConfig: &tls.Config{RootCAs: known.TLSClientConfig.RootCAs}}
	if err := xhttp2.ConfigureTransport(base); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(base.CloseIdleConnections)
	for _, host := range []string{"", "example.com", "www.example.com"} {
		s := newSetup(t, failover.Config{
			Endpoints: []failover.Endpoint{{URL: url, Host: host}},
			Retry:     retry.Policy{AttemptTimeout: 200 * ms},
		}, base)
		t.Cleanup(s.transport.CloseIdleConnections)
		for range 2 { // the second call reuses the connection, which is unresponsive
			resp, err := s.client.Get("http://svc/")
			if err != nil {
				t.Errorf("host %q: %v", host, err)
				break
			}
			conn := resp.Header.Get("Conn")
			if _, body := read(t, resp, nil); body != "HTTP/2.0 for "+host {
				t.Errorf("host %q: %s", host, body)
			}
			silent.Store(&conn)
		}
	}
}

// TestProbeHasANewConnection checks that a breaker's probe uses a new connection, since the
// server that made the breaker open may not be the only one behind the address.
func TestProbeHasANewConnection(t *testing.T) {
	srv, conns := counting(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		if n <= 2 {
			w.WriteHeader(507) // This failure is not retried.
		}
	})
	s := newSetup(t, failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 2, OpenTimeout: 20 * ms}}, nil, srv.URL)
	for range 2 {
		_, _ = read2(s.client.Get("http://svc/"))(t)
	}
	until(t, "the probe to be let go", func() { _, _ = s.client.Get("http://svc/") }, func() bool {
		return s.group.Explain().Endpoints[0].State == breaker.Closed
	})
	if n := conns.Load(); n != 2 {
		t.Errorf("%d connections, want one for the probe", n)
	}
	s.transport.CloseIdleConnections()
}

// TestCallsWithinAProbe checks that the requests made within the probe of another breaker share a
// connection, as all others do. A probe that has opened a stream may go on for hours.
func TestCallsWithinAProbe(t *testing.T) {
	srv, conns := counting(t, func(int, http.ResponseWriter, *http.Request) {})
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	outer := breaker.New("outer", breaker.Config{ConsecutiveFailures: 1, OpenTimeout: ms})
	fail := func(context.Context) error { return io.ErrUnexpectedEOF }
	_ = outer.Do(t.Context(), fail)
	until(t, "the probe to be let go", func() {
		_ = outer.Do(t.Context(), func(ctx context.Context) error {
			for range 3 {
				_, _ = read2(s.client.Do(request(t, "GET", "http://svc/", "").WithContext(ctx)))(t)
			}
			return nil
		})
	}, func() bool { return outer.State() == breaker.Closed })
	if n := conns.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
	s.transport.CloseIdleConnections()
}

// TestOtherBasesGetRequestClose checks that a base that is not an *http.Transport, and so cannot be
// copied, gets requests with Request.Close set.
func TestOtherBasesGetRequestClose(t *testing.T) {
	var closes []bool
	s := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
		closes = append(closes, r.Close)
		return respond([]int{503, 429, 200}[min(len(closes), 3)-1]), nil
	}), "http://a")
	_, _ = read2(s.client.Get("http://svc/"))(t)
	if !slices.Equal(closes, []bool{false, true, false}) {
		t.Errorf("Close was %v", closes)
	}
}

// TestIdleConnectionsThatBreak checks that a request is not repeated on one idle connection after
// the other while they break. net/http would do so by itself, outside of the retry budget.
func TestIdleConnectionsThatBreak(t *testing.T) {
	const idle = 20
	for _, tc := range []struct{ secure, wrapped bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		var met atomic.Int32
		var breaks atomic.Bool
		together := make(chan struct{})
		srv := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			n := met.Add(1)
			switch {
			case breaks.Load():
				panic(http.ErrAbortHandler)
			case n == idle:
				close(together)
			}
			<-together
		}))
		if tc.secure {
			srv.StartTLS()
		} else {
			srv.Start()
		}
		t.Cleanup(srv.Close)
		plain := srv.Client().Transport.(*http.Transport)
		plain.MaxIdleConnsPerHost = idle
		var base http.RoundTripper = plain
		if tc.wrapped {
			base = stub(plain.RoundTrip)
		}
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1, AttemptTimeout: time.Minute}}, base, srv.URL)
		var calls sync.WaitGroup
		for range idle {
			calls.Go(func() { _, _ = read2(s.client.Get("http://svc/"))(t) })
		}
		calls.Wait()
		breaks.Store(true)
		met.Store(0)
		if resp, err := s.client.Get("http://svc/"); err == nil {
			_ = resp.Body.Close()
			t.Errorf("got %s", resp.Status)
		}
		if n := met.Load(); n != 2 {
			t.Errorf("one attempt was %d requests, want one on an idle connection and one on a new one", n)
		}
	}
}
