// Check before you copy this file: it resends every call that gets 429 or 503, so it is safe only
// if those statuses never follow the work. A handler can return 429 (resource_exhausted) after
// doing its work, and a proxy can return 503 (unavailable) after it. The call then runs twice.
// Remove each status that you cannot rule out. Without ResendStatus, the client is safe in both
// cases.

package main

import (
	"context"
	"net/http"

	"connectrpc.com/connect/v2"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// baseURL is the URL to give to connecthttp.NewTransport. The group replaces its host.
const baseURL = "http://orders"

// newHTTPClient returns the HTTP client to give to connecthttp.NewTransport.
func newHTTPClient(orders *failover.Group, base http.RoundTripper) *http.Client {
	transport := failoverhttp.NewTransport(orders, base).Only("orders")
	// This service has no proxy, and returns these statuses only before it begins the work.
	transport.ResendStatus = func(code int) bool {
		return code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable
	}
	return &http.Client{Transport: transport}
}

// resendIdempotent is an interceptor that lets a unary call run twice if its method has an
// idempotency_level. Such a call is also retried after a timeout or a broken connection.
func resendIdempotent(next connect.ClientFunc) connect.ClientFunc {
	return func(ctx context.Context, spec connect.Spec) (connect.ClientStream, error) {
		if spec.StreamType == connect.StreamTypeUnary && spec.IdempotencyLevel != connect.IdempotencyUnknown {
			ctx = failoverhttp.WithResend(ctx)
		}
		return next(ctx, spec)
	}
}
