package checker_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/settings"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// twin returns another server with the certificate of s.
func (s *server) twin() *server {
	return &server{Listener: bufconn.Listen(1 << 16), own: s.own.Clone(), client: s.client}
}

// handle serves HTTP, and returns the number of open connections.
func (s *server) handle(t *testing.T, h http.HandlerFunc) *atomic.Int32 {
	open := new(atomic.Int32)
	web := &http.Server{TLSConfig: s.own, ErrorLog: log.New(io.Discard, "", 0), Handler: h}
	web.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			open.Add(1)
		}
		if state == http.StateClosed {
			open.Add(-1)
		}
	}
	go func() { _ = web.ServeTLS(s, "", "") }()
	t.Cleanup(func() { _ = web.Close() })
	return open
}

// address leads new connections to its current server.
type address struct {
	current atomic.Pointer[server]
	dialed  atomic.Value
	delay   time.Duration
}

func addressOf(s *server) *address {
	a := new(address)
	a.current.Store(s)
	return a
}

func (a *address) dial(ctx context.Context, addr string) (net.Conn, error) {
	a.dialed.Store(addr)
	time.Sleep(a.delay)
	return a.current.Load().dial(ctx, addr)
}

func (a *address) transport(http2 bool) *http.Transport {
	return &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: a.current.Load().client.RootCAs}, ForceAttemptHTTP2: http2,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return a.dial(ctx, addr) },
	}
}

func checkedAt(t *testing.T, url string, h failover.HealthCheck) *failover.Group {
	return newGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: url}}, HealthCheck: h})
}

type opaque func(*http.Request) (*http.Response, error)

func (f opaque) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestHTTPCheckFollowsADeploy(t *testing.T) {
	for name, base := range map[string]func(*address) http.RoundTripper{
		"HTTP/1":        func(a *address) http.RoundTripper { return a.transport(false) },
		"HTTP/2":        func(a *address) http.RoundTripper { return a.transport(true) },
		"opaque HTTP/1": func(a *address) http.RoundTripper { return opaque(a.transport(false).RoundTrip) },
		"opaque HTTP/2": func(a *address) http.RoundTripper { return opaque(a.transport(true).RoundTrip) },
		"slow handshake": func(a *address) http.RoundTripper {
			a.delay = time.Second
			return a.transport(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				old := newServer(t)
				next, a := old.twin(), addressOf(old)
				next.handle(t, func(http.ResponseWriter, *http.Request) {})
				old.handle(t, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/call" {
						t.Error("the retired server got a call")
					}
					if a.current.Load() != old {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				})
				g := checkedAt(t, "https://"+host, failoverhttp.HealthCheck("/up"))
				transport := failoverhttp.NewTransport(g, base(a))
				wantProblem(t, g, "")
				a.current.Store(next)
				time.Sleep(3 * a.delay)
				wantProblem(t, g, "")
				if err := get(t.Context(), transport); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestGRPCCheckFollowsADeploy(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		old := newServer(t)
		next, a := old.twin(), addressOf(old)
		next.serveGRPC(t)
		status, opts := old.serveGRPC(t)
		g := checkedAt(t, "passthrough:///"+host, failovergrpc.HealthCheck(""))
		conn := must(failovergrpc.NewClient(g, append(opts, grpc.WithContextDialer(a.dial))...))
		defer conn.Close()
		wantProblem(t, g, "")
		status.Shutdown()
		wantProblem(t, g, "not SERVING")
		a.current.Store(next)
		wantProblem(t, g, "")
		reply, err := healthpb.NewHealthClient(conn).Check(t.Context(), new(healthpb.HealthCheckRequest))
		if reply.GetStatus() != healthpb.HealthCheckResponse_SERVING {
			t.Errorf("a call returns %v, %v", reply, err)
		}
	})
}

func TestSlowHealthPageLeavesFewConnections(t *testing.T) {
	for _, slowEvery := range []int32{1, 2} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			var checks atomic.Int32
			open := s.handle(t, func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/call" || checks.Add(1)%slowEvery == 0 {
					time.Sleep(time.Second)
				}
			})
			transport := failoverhttp.NewTransport(checkedAt(t, "https://"+host, failoverhttp.HealthCheck("/up")), addressOf(s).transport(true))
			for range 40 {
				if err := get(t.Context(), transport); err != nil {
					t.Fatal(err)
				}
			}
			if n := open.Load(); n > 6 {
				t.Errorf("one check in %d is slow, and %d connections are open", slowEvery, n)
			}
		})
	}
}

func TestCheckUsesAnotherPort(t *testing.T) {
	for url, kind := range map[string]string{
		"https://" + host: `"path": "/up"`, "https://" + host + ":8443/v1": `"path": "/up"`,
		"passthrough:///" + host: `"grpc": true`, "passthrough:" + host + ":8443": `"grpc": true`,
	} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			a := addressOf(s)
			file := must(settings.Parse([]byte(`{"health_check": {"port": 8081, ` + kind + `}}`)))
			g := checkedAt(t, url, file.Config(failover.Config{}).HealthCheck)
			if file.HealthCheck.GRPC {
				_, opts := s.serveGRPC(t)
				defer must(failovergrpc.NewClient(g, append(opts, grpc.WithContextDialer(a.dial))...)).Close()
			} else {
				s.serveHTTP(t)
				failoverhttp.NewTransport(g, a.transport(true))
			}
			wantProblem(t, g, "")
			if got := a.dialed.Load(); got != host+":8081" {
				t.Errorf("%s is checked at %v", url, got)
			}
		})
	}
}

func TestRejectedCheckDoesNotBlockAFailover(t *testing.T) {
	for status, want := range map[int]string{http.StatusUnauthorized: "b", http.StatusServiceUnavailable: "a"} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			s.handle(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/up" {
					w.WriteHeader(status)
				}
			})
			g := newGroup(t, failover.Config{
				Endpoints:   []failover.Endpoint{{Name: "a", URL: "https://down"}, {Name: "b", URL: "https://" + host}},
				HealthCheck: failoverhttp.HealthCheck("/up"), ActivePassive: &failover.ActivePassive{TwoWay: true},
			})
			transport := failoverhttp.NewTransport(g, addressOf(s).transport(true)).AllHosts()
			for range 4 {
				_ = get(t.Context(), transport)
				time.Sleep(time.Second)
			}
			if a, _ := g.Active(); a.Endpoint != want {
				t.Errorf("with status %d: %v", status, a)
			}
		})
	}
}

func TestCheckPreservesOnlyAHostThatCallsSend(t *testing.T) {
	for callHost, want := range map[string]string{"": "service", "service": "service", "visitor.example": host} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			g := checkedAt(t, "https://"+host, failoverhttp.HealthCheck("/up"))
			transport := failoverhttp.NewTransport(g, s.serveHTTP(t)).AllHosts()
			transport.PreserveHost = true
			req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "https://service/call", nil))
			req.Host = callHost
			resp, err := transport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			wantProblem(t, g, "")
			if got := s.lastRequest.Load(); got != want+"/up" {
				t.Errorf("after a call with Host %q, the server got %v", callHost, got)
			}
		})
	}
}
