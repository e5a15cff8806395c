package migration

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	address    = "payments.example:80"
	latency    = 5 * time.Millisecond // of each response
	retryAfter = time.Minute          // of status 429
	bufferSize = 4096                 // of a connection, in bytes
)

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// A fault begins when the server is created.
type fault struct {
	name   string
	status int // 0 means that nothing listens
	length time.Duration
}

// A server is a testbed.Server on an in-memory network.
type server struct {
	listener atomic.Pointer[bufconn.Listener] // nil until the server listens
}

// serve returns a server that has the fault. It stops at the end of the test.
func serve(t *testing.T, f fault, overGRPC bool) *server {
	end := time.Now().Add(f.length)
	throttles := func() bool { return f.status == http.StatusTooManyRequests && time.Now().Before(end) }
	inner := &testbed.Server{GRPC: overGRPC}
	inner.Handler = func(context.Context, string) error {
		fails := time.Now().Before(end)
		time.Sleep(latency)
		if fails {
			return testbed.StatusError{Code: f.status}
		}
		return nil
	}
	inner.Middleware = func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if throttles() {
				w.Header().Set("Retry-After", strconv.Itoa(int(retryAfter.Seconds())))
			}
			next.ServeHTTP(w, r)
		})
	}
	inner.GRPCOptions = []grpc.ServerOption{grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		if !throttles() {
			return next(ctx, req)
		}
		if err := grpc.SetTrailer(ctx, metadata.Pairs("grpc-retry-pushback-ms", strconv.FormatInt(retryAfter.Milliseconds(), 10))); err != nil {
			return nil, err
		}
		return nil, status.Error(codes.ResourceExhausted, "too many requests")
	})}

	s := new(server)
	start := func() {
		l := bufconn.Listen(bufferSize)
		inner.Serve(l)
		s.listener.Store(l)
	}
	t.Cleanup(inner.Close)
	if f.status != 0 {
		start()
		return s
	}
	started := testbed.Go(func() {
		time.Sleep(f.length)
		start()
	})
	t.Cleanup(func() { <-started })
	return s
}

func (s *server) dial(ctx context.Context, _ string) (net.Conn, error) {
	l := s.listener.Load()
	if l == nil {
		return nil, errRefused
	}
	return l.DialContext(ctx)
}

// transport returns a new transport whose connections all lead to s.
func (s *server) transport() *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.dial(ctx, addr) }}
}
