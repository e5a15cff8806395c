package benchmarks

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// serving has the server middleware, without a network. Each request has a timeout, and its handler makes
// one healthy call.
var serving = []subject{
	{"http-public", func(tb testing.TB) func() { return serveHTTP(tb, retryhttp.Handler) }},
	{"http-internal", func(tb testing.TB) func() { return serveHTTP(tb, retryhttp.Internal) }},
	{"grpc-public", func(tb testing.TB) func() { return serveGRPC(tb, retrygrpc.UnaryServerInterceptor) }},
	{"grpc-internal", func(tb testing.TB) func() { return serveGRPC(tb, retrygrpc.InternalUnaryServerInterceptor) }},
}

// BenchmarkServedRequest measures a request that passes the server middleware and succeeds.
func BenchmarkServedRequest(b *testing.B) { benchmark(b, serving) }

// healthyDependency returns a function that makes a successful call through a group.
func healthyDependency(tb testing.TB) func(context.Context) error {
	g := group(tb, failover.Config{Cluster: cluster(tb)})
	succeed := func(context.Context, failover.Endpoint) error { return nil }
	return func(ctx context.Context) error { return g.Do(ctx, succeed) }
}

func serveHTTP(tb testing.TB, middleware func(http.Handler) http.Handler) func() {
	call := healthyDependency(tb)
	handler := middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := call(r.Context()); err != nil {
			tb.Error(err)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	tb.Cleanup(cancel)
	req := httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/", http.NoBody)
	retryhttp.Set(ctx, req.Header)
	return func() { handler.ServeHTTP(httptest.NewRecorder(), req) }
}

func serveGRPC(tb testing.TB, intercept grpc.UnaryServerInterceptor) func() {
	call := healthyDependency(tb)
	handler := func(ctx context.Context, req any) (any, error) { return req, call(ctx) }
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	tb.Cleanup(cancel)
	info := &grpc.UnaryServerInfo{FullMethod: "/shop.Stock/Get"}
	return func() {
		if _, err := intercept(ctx, nil, info, handler); err != nil {
			tb.Error(err)
		}
	}
}
