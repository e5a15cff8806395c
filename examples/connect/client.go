package main

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// baseURL is the URL to give to a Connect client. The group replaces its host.
const baseURL = "http://orders"

// newHTTPClient returns the HTTP client to give to a Connect client.
func newHTTPClient(orders *failover.Group, base http.RoundTripper) *http.Client {
	transport := failoverhttp.NewTransport(orders, base).Only("orders")
	// These are resource_exhausted and unavailable. This service returns them only before it begins the
	// work. Leave out 503 unless your server, and every proxy in front of it, promises the same.
	transport.ResendStatus = func(code int) bool {
		return code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable
	}
	return &http.Client{Transport: transport}
}

// resendIdempotent is an interceptor that lets a unary call run twice if its method has an
// idempotency_level. Such a call is also retried after a timeout or a broken connection.
func resendIdempotent(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		if req.Spec().IdempotencyLevel != connect.IdempotencyUnknown {
			ctx = failoverhttp.WithResend(ctx)
		}
		return next(ctx, req)
	}
}
