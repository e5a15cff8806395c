package checker_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/failover/settings"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const host = "pay.example"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newGroup(t *testing.T, c failover.Config) *failover.Group {
	g := must(failover.New("pay", c))
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// wantProblem lets two seconds pass. One endpoint must then fail with the text, or none if it is empty.
func wantProblem(t *testing.T, g *failover.Group, text string) {
	t.Helper()
	synctest.Sleep(2 * time.Second)
	if got := g.Explain().FailingChecks; len(got) != min(len(text), 1) || !strings.Contains(fmt.Sprint(got), text) {
		t.Errorf("failing checks: %v, want %q", got, text)
	}
}

// server is a TLS server in memory, which has every address except those that begin with "down".
type server struct {
	*bufconn.Listener
	own, client *tls.Config
	refuses     atomic.Bool
	generation  atomic.Int32 // connections of earlier generations drop what the client writes
	lastRequest atomic.Value
}

type droppingConn struct {
	net.Conn
	drops func() bool
}

func (c *droppingConn) Write(b []byte) (int, error) {
	if c.drops() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func newServer(t *testing.T) *server {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the goroutines of closed connections
	cert, roots := testserver.Certificate(t, host)
	return &server{Listener: bufconn.Listen(1 << 16), own: &tls.Config{Certificates: []tls.Certificate{cert}}, client: &tls.Config{RootCAs: roots}}
}

func (s *server) dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.refuses.Load() || strings.HasPrefix(addr, "down") {
		return nil, net.ErrClosed
	}
	c, err := s.DialContext(ctx)
	born := s.generation.Load()
	return &droppingConn{c, func() bool { return s.generation.Load() != born }}, err
}

// wantSurvivesDeadConnection checks that a connection which drops all data fails only one check.
func (s *server) wantSurvivesDeadConnection(t *testing.T, g *failover.Group) {
	t.Helper()
	s.generation.Add(1)
	wantProblem(t, g, "")
	wantProblem(t, g, "")
}

func (s *server) serveHTTP(t *testing.T) *http.Transport {
	web := &http.Server{TLSConfig: s.own, ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.lastRequest.Store(r.Header.Get("Authorization") + r.Host + r.RequestURI)
		switch r.URL.Path {
		case "/down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/moved":
			http.Redirect(w, r, "/login", http.StatusFound)
		case "/endless":
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	})}
	go func() { _ = web.ServeTLS(nettest.PipeDeadlines(s), "", "") }()
	t.Cleanup(func() { _ = web.Close() })
	return &http.Transport{
		TLSClientConfig: s.client, ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.dial(ctx, addr) },
	}
}

func (s *server) serveGRPC(t *testing.T) (*health.Server, []grpc.DialOption) {
	rpc, status := grpc.NewServer(grpc.Creds(credentials.NewTLS(s.own))), health.NewServer()
	healthpb.RegisterHealthServer(rpc, status)
	go func() { _ = rpc.Serve(s) }()
	t.Cleanup(rpc.Stop)
	return status, []grpc.DialOption{grpc.WithContextDialer(s.dial), grpc.WithTransportCredentials(credentials.NewTLS(s.client))}
}

func get(ctx context.Context, via http.RoundTripper) error {
	resp, err := via.RoundTrip(must(http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host+"/call", nil)))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func TestHTTPCheck(t *testing.T) {
	for _, c := range []struct{ url, host, path, request, problem string }{
		{"https://pay.example", "", "/healthz?deep=1", "/healthz?deep=1", ""},
		{"https://pay.example", "", "healthz", "/healthz", ""},
		{"https://pay.example/v1", "", "/a%2Fb", "/a%2Fb", ""},
		{"https://pay.example/v1", "", "healthz", "/v1/healthz", ""},
		{"https://pod:8443", host, "/healthz", "/healthz", ""},
		{"pay.example:8443/v1", "", "healthz", ":8443/v1/healthz", ""},
		{"", "", "/healthz", "/healthz", ""},
		{"https://pay.example", "", "/endless", "/endless", ""},
		{"https://pay.example", "", "/down", "/down", "status 503"},
		{"https://pay.example", "", "/moved", "/moved", "status 302"},
		{"https://pay.example", "", "https://other.example/", "/call", "without a scheme"},
	} {
		t.Run(c.url+" "+c.path, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				s := newServer(t)
				base := s.serveHTTP(t)
				g := newGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: c.url, Host: c.host}}, HealthCheck: failoverhttp.HealthCheck(c.path)})
				transport := failoverhttp.NewTransport(g, base)
				wantProblem(t, g, c.problem)
				if err := get(t.Context(), transport); err != nil {
					t.Fatal(err)
				}
				if wantProblem(t, g, c.problem); s.lastRequest.Load() != host+c.request {
					t.Errorf("the server got %v", s.lastRequest.Load())
				}
			})
		})
	}
}

type authorized struct{ next http.RoundTripper }

func (a authorized) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "token@")
	return a.next.RoundTrip(r)
}

func TestHTTPCheckUsesTheBase(t *testing.T) {
	for _, maxConns := range []int{0, 1} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			base := s.serveHTTP(t)
			base.MaxConnsPerHost = maxConns
			g := newGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "https://pod", Host: host}}, HealthCheck: failoverhttp.HealthCheck("/up")})
			failoverhttp.NewTransport(g, failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper { return authorized{next} }))
			if wantProblem(t, g, ""); s.lastRequest.Load() != "token@pay.example/up" {
				t.Errorf("the server got %v", s.lastRequest.Load())
			}
			s.wantSurvivesDeadConnection(t, g)
		})
	}
}

func TestGRPCCheck(t *testing.T) {
	fromFile := must(settings.Parse([]byte(`{"health_check": {"grpc_service": "pay.v1"}}`))).Config(failover.Config{})
	for _, check := range []failover.HealthCheck{failovergrpc.HealthCheck("pay.v1"), fromFile.HealthCheck} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newServer(t)
			status, opts := s.serveGRPC(t)
			g := newGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///pod", Host: host}}, HealthCheck: check})
			s.refuses.Store(true)
			conn := must(failovergrpc.NewClient(g, opts...))
			defer conn.Close()
			_ = must(failovergrpc.NewClient(g, opts...)).Close() // the older Conn takes over
			for range 10 {
				wantProblem(t, g, "Unavailable")
			}
			s.refuses.Store(false)
			wantProblem(t, g, "NotFound")
			status.SetServingStatus("pay.v1", healthpb.HealthCheckResponse_SERVING)
			wantProblem(t, g, "")
			s.wantSurvivesDeadConnection(t, g)
			status.Shutdown()
			wantProblem(t, g, "not SERVING")
		})
	}
}

// Without the pin, the check of the endpoint that is down would fail over, and pass.
func TestCheckThroughTheGuardedClientIsPinned(t *testing.T) {
	for _, scheme := range []string{"https://", "passthrough:///"} {
		for _, hedge := range []*retry.Hedge{nil, {}} {
			virtualtime.Test(t, func(t *testing.T) {
				s := newServer(t)
				c := failover.Config{
					Endpoints: []failover.Endpoint{{URL: scheme + "up", Host: host}, {URL: scheme + "down", Priority: 1}},
					Retry:     retry.Policy{Hedge: hedge, AttemptTimeout: time.Second},
				}
				g := newGroup(t, c)
				if scheme == "https://" {
					transport := failoverhttp.NewTransport(g.Route("reports"), s.serveHTTP(t))
					c.HealthCheck.Check = func(ctx context.Context, _ failover.Endpoint) error { return get(ctx, transport) }
				} else {
					_, opts := s.serveGRPC(t)
					conn := must(failovergrpc.NewClient(g, opts...))
					defer conn.Close()
					c.HealthCheck.Check = func(ctx context.Context, _ failover.Endpoint) error {
						_, err := healthpb.NewHealthClient(conn).Check(failovergrpc.WithResend(ctx), &healthpb.HealthCheckRequest{})
						return err
					}
				}
				if err := g.Reconfigure(c); err != nil {
					t.Fatal(err)
				}
				wantProblem(t, g, "down fails")
			})
		}
	}
}

func TestSettingsChangeTheCheck(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base, c := newServer(t).serveHTTP(t), failover.Config{Endpoints: []failover.Endpoint{{URL: "https://" + host}}}
		g := newGroup(t, c)
		failoverhttp.NewTransport(g, base)
		for _, step := range [][2]string{
			{`{"path": "/down"}`, "503"}, {`{"path": "/down"}`, "503"}, {`{"path": "/up"}`, ""}, {`{"path": "/moved"}`, "302"},
			{`{"path": "/moved", "interval": "off"}`, ""}, {`{"path": "/down"}`, "503"}, {`{"grpc": true}`, ""},
		} {
			if err := g.Reconfigure(must(settings.Parse([]byte(`{"health_check": ` + step[0] + `}`))).Config(c)); err != nil {
				t.Fatal(err)
			}
			wantProblem(t, g, step[1])
		}
	})
}

func TestInvalidChecksAreRejected(t *testing.T) {
	for _, check := range []string{`{"path": "/up", "grpc": true}`, `{"path": "https://pay.example/up"}`, `{"path": "/%"}`, `"/up"`} {
		if _, err := settings.Parse([]byte(`{"health_check": ` + check + `}`)); err == nil {
			t.Errorf("%s is accepted", check)
		}
	}
	t.Setenv("PAY_HEALTH_CHECK_PATH", "/up")
	if s := must(settings.FromEnv("PAY")); s.HealthCheck.Path != "/up" {
		t.Errorf("got %+v", s)
	}
	t.Setenv("PAY_HEALTH_CHECK_GRPC", "true")
	if _, err := settings.FromEnv("PAY"); err == nil {
		t.Error("two checks are accepted")
	}
	if _, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Default: failover.Config{HealthCheck: failoverhttp.HealthCheck("/up")}}); err == nil {
		t.Error("a check for every host is accepted")
	}
}

func TestOpenConnOutlastsLaterTransports(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		status, opts := newServer(t).serveGRPC(t)
		c := failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///pod", Host: host}}, HealthCheck: failovergrpc.HealthCheck("")}
		c.Logger = slog.New(slog.DiscardHandler)
		g := newGroup(t, c)
		conn := must(failovergrpc.NewClient(g, opts...))
		defer conn.Close()
		for range 10 {
			_ = must(failovergrpc.NewClient(g.Route("jobs"), opts...)).Close()
		}
		c.Endpoints = []failover.Endpoint{{URL: "https://pod"}}
		if g.Reconfigure(c) == nil {
			t.Fatal("Reconfigure accepts an address that the open Conn cannot use")
		}
		for range 10 {
			failoverhttp.NewTransport(g, nil)
		}
		status.Shutdown()
		wantProblem(t, g, "not SERVING")
	})
}
