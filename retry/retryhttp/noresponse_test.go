package retryhttp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestHandlerWithoutResponse checks that a handler that returns without a response after its
// context has ended does not send 200, which net/http would do.
func TestHandlerWithoutResponse(t *testing.T) {
	for name, tc := range map[string]struct {
		handle http.HandlerFunc
		want   int
	}{
		"gives up":       {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, http.StatusGatewayTimeout},
		"has no content": {func(http.ResponseWriter, *http.Request) {}, http.StatusOK},
		"says why": {func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			w.WriteHeader(http.StatusTeapot)
		}, http.StatusTeapot},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
				r.Header.Set(retryhttp.Timeout, "950")
				w := httptest.NewRecorder()
				retryhttp.Handler(tc.handle).ServeHTTP(w, r)
				if w.Code != tc.want {
					t.Errorf("status %d, want %d", w.Code, tc.want)
				}
			})
		})
	}
}
