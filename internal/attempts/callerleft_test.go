package attempts_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// work is a call, or what a server does for it.
type work func(context.Context) error

type healthServer struct {
	grpc_health_v1.UnimplementedHealthServer
	serve work
}

func (s healthServer) Check(ctx context.Context, _ *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	return new(grpc_health_v1.HealthCheckResponse), s.serve(ctx)
}

func newGroup(t *testing.T, url string, log *slog.Logger) *failover.Group {
	g, err := failover.New("render", failover.Config{Endpoints: []failover.Endpoint{{URL: url}}, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// entryPoints each return a call that reaches serve.
var entryPoints = map[string]func(t *testing.T, log *slog.Logger, serve work) work{
	"Breaker.Do": func(_ *testing.T, _ *slog.Logger, serve work) work {
		b := breaker.New("render", breaker.Config{})
		return func(ctx context.Context) error { return b.Do(ctx, serve) }
	},
	"Group.Do": func(t *testing.T, log *slog.Logger, serve work) work {
		g := newGroup(t, "http://render", log)
		return func(ctx context.Context) error {
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return serve(ctx) })
		}
	},
	"HTTP": func(t *testing.T, log *slog.Logger, serve work) work {
		server := httptest.NewTestServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _ = serve(r.Context()) }))
		base := &http.Transport{DialContext: server.Client().Transport.(*http.Transport).DialContext}
		client := &http.Client{Transport: failoverhttp.NewTransport(newGroup(t, "http://render", log), base)}
		t.Cleanup(client.CloseIdleConnections)
		return func(ctx context.Context) error {
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://render/", nil)
			resp, err := client.Do(req)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}
	},
	"gRPC": func(t *testing.T, log *slog.Logger, serve work) work {
		server, listener := grpc.NewServer(), bufconn.Listen(1<<16)
		grpc_health_v1.RegisterHealthServer(server, healthServer{serve: serve})
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		conn, err := failovergrpc.NewClient(newGroup(t, "passthrough:///render", log), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return func(ctx context.Context) error {
			_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, new(grpc_health_v1.HealthCheckRequest))
			return err
		}
	},
}

// The callers have no deadline, and cancel when they leave, as the clients of a reverse proxy do.
func TestReportsSayThatTheCallerLeft(t *testing.T) {
	for name, newCall := range entryPoints {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var reports lockedText
				var hangs atomic.Bool
				call := newCall(t, slog.New(slog.NewTextHandler(&reports, nil)), func(ctx context.Context) error {
					if hangs.Load() {
						<-ctx.Done()
					}
					time.Sleep(20 * time.Millisecond)
					return ctx.Err()
				})
				var calls sync.WaitGroup
				for i := range 150 {
					hangs.Store(i >= 50)
					calls.Go(func() {
						ctx, leave := context.WithCancel(t.Context())
						defer leave()
						defer time.AfterFunc(5*time.Second, leave).Stop()
						if err := call(ctx); err != nil {
							_, _ = reports.Write([]byte(err.Error() + "\n"))
						}
					})
					time.Sleep(200 * time.Millisecond)
				}
				calls.Wait()
				time.Sleep(time.Second) // The handlers return.

				named := 0
				for line := range strings.Lines(reports.String()) {
					if !strings.Contains(line, "last_error=") && !strings.Contains(line, "last error (") {
						continue
					}
					named++
					if !strings.Contains(line, "the caller left") {
						t.Fatalf("the last error is not explained: %s", line)
					}
				}
				if named == 0 {
					t.Errorf("no log line and no rejection names the last error:\n%s", reports.String())
				}
			})
		})
	}
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
