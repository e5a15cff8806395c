package retryhttp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

func TestWhoseDeadline(t *testing.T) {
	for name, tc := range map[string]struct {
		client, server time.Duration // 0 means no timeout
		fromClient     bool
	}{
		"only the client's":                {10 * time.Second, 0, true},
		"only the server's":                {0, time.Second, false},
		"the server's is far shorter":      {10 * time.Second, 4 * time.Second, false},
		"the server's is a little shorter": {10 * time.Second, 6 * time.Second, true},
		"the server's is longer":           {10 * time.Second, time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				serveWithTimeouts(t, tc.client, tc.server, func(ctx context.Context) {
					deadline, limited := attempts.Deadline(ctx)
					if got := attempts.Of(ctx).IsClientDeadline(deadline); !limited || got != tc.fromClient {
						t.Errorf("has a deadline: %v; IsClientDeadline = %v, want %v", limited, got, tc.fromClient)
					}
				})
			})
		})
	}
}

func optionalTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, d)
}

// serveWithTimeouts calls fn in a handler. The server applies its timeout before our middleware.
func serveWithTimeouts(t *testing.T, client, server time.Duration, fn func(context.Context)) {
	ctx, cancel := optionalTimeout(t.Context(), client)
	defer cancel()
	outer, end := optionalTimeout(t.Context(), server)
	defer end()
	req := httptest.NewRequestWithContext(outer, http.MethodGet, "/", nil)
	retryhttp.Set(ctx, req.Header)
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fn(r.Context()) })
	retryhttp.Handler(handler).ServeHTTP(httptest.NewRecorder(), req)
}
