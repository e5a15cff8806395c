package retryhttp_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestHijackBehindAMiddleware checks that a connection that is hijacked through a middleware's
// writer has no deadline.
func TestHijackBehindAMiddleware(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header.Set(retryhttp.Timeout, "950")
	retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _, _ = http.NewResponseController(w).Hijack()
		if _, limited := retry.Deadline(r.Context()); limited {
			t.Error("the connection will be cut off")
		}
	})).ServeHTTP(hiding{bare{hijacks{bare{httptest.NewRecorder()}}}}, r)
}
