package retryhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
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
			w.WriteHeader(http.StatusServiceUnavailable)
		}, http.StatusServiceUnavailable},
		"finds nothing in time": {func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(949 * time.Millisecond)
			http.NotFound(w, r)
		}, http.StatusNotFound},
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

// serveLate returns the response of a handler that calls respond when its client's timeout of 950 ms
// has just expired.
func serveLate(t *testing.T, contentType string, respond func(http.ResponseWriter)) *httptest.ResponseRecorder {
	rec := httptest.NewRecorder()
	virtualtime.Test(t, func(t *testing.T) {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
		r.Header.Set(retryhttp.Timeout, "950")
		r.Header.Set("Content-Type", contentType)
		rec.Header().Set("Access-Control-Allow-Origin", "*")
		retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(950 * time.Millisecond) // The context may or may not have ended yet.
			respond(w)
		})).ServeHTTP(hijacks{bare{rec}}, r)
	})
	return rec
}

func TestLateResultBecomesATimeout(t *testing.T) {
	for name, respond := range map[string]func(http.ResponseWriter){
		"a status":   func(w http.ResponseWriter) { w.WriteHeader(http.StatusCreated) },
		"a redirect": func(w http.ResponseWriter) { w.WriteHeader(http.StatusSeeOther) },
		"an upgrade": func(w http.ResponseWriter) { w.WriteHeader(http.StatusSwitchingProtocols) },
		"bytes":      func(w http.ResponseWriter) { _, _ = w.Write([]byte("[]")) },
		"a string":   func(w http.ResponseWriter) { _, _ = io.WriteString(w, "[]") },
		"a file":     func(w http.ResponseWriter) { _, _ = w.(io.ReaderFrom).ReadFrom(strings.NewReader("[]")) },
		"a flush":    func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() },
		"a hijack":   func(w http.ResponseWriter) { _, _, _ = w.(http.Hijacker).Hijack() },
		"nothing":    func(http.ResponseWriter) {},
		"not found":  func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) },
		"a challenge": func(w http.ResponseWriter) {
			w.Header().Set("WWW-Authenticate", "Basic")
			w.Header().Set("Set-Cookie", "session=; Max-Age=0")
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, "wrong password")
		},
		"a rate limit": func(w http.ResponseWriter) {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		},
	} {
		rec := serveLate(t, "text/plain", func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", "2")
			w.Header().Set("Cache-Control", "max-age=60")
			respond(w)
		})
		if rec.Code != http.StatusGatewayTimeout || rec.Body.Len() > 0 {
			t.Errorf("%s: status %d with the body %q", name, rec.Code, rec.Body)
		}
		if h := rec.Result().Header; len(h) != 1 || h.Get("Access-Control-Allow-Origin") == "" {
			t.Errorf("%s: the headers are %v, want only that of the outer middleware", name, h)
		}
	}
}

// gRPC has its result in a trailer, which the handler sets after it has written its response.
func TestLateGRPCSuccessBecomesDeadlineExceeded(t *testing.T) {
	resp := serveLate(t, "application/grpc+proto", func(w http.ResponseWriter) {
		h := w.Header()
		_, _ = w.Write(make([]byte, 5))
		h.Set(http.TrailerPrefix+"Grpc-Status", "0")
	}).Result()
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Grpc-Status") != "4" || len(resp.Trailer) > 0 {
		t.Errorf("status %d with the headers %v and the trailers %v", resp.StatusCode, resp.Header, resp.Trailer)
	}
}

func TestEarlyHintsDoNotExcuseALateResult(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
			w.WriteHeader(http.StatusEarlyHints)
			<-ctx.Done()
			w.WriteHeader(status)
			if _, err := io.WriteString(w, "[]"); !errors.Is(err, http.ErrHandlerTimeout) {
				t.Errorf("after status %d, the write returns %v", status, err)
			}
		}, "950")
	}
}
