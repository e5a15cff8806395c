package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// TestRetryByResponse checks RetryResponse. Some services return a failure with status 200, and
// mark it in a header or in the body.
func TestRetryByResponse(t *testing.T) {
	srv := server(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, map[bool]string{true: `{"error":"busy"}`, false: `{"ok":true}`}[n < 3])
	})
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	s.transport.RetryResponse = func(r *http.Response) bool {
		body := r.Body
		b, _ := io.ReadAll(body)
		r.Body = struct {
			io.Reader
			io.Closer
		}{strings.NewReader(string(b)), body}
		return strings.Contains(string(b), "busy")
	}
	if code, body := read2(s.client.Get("http://svc/"))(t); code != 200 || body != `{"ok":true}` {
		t.Errorf("got %d %s", code, body)
	}
	s.Want(t, neutral, neutral, success)
}

// TestBodyThatStalls checks that the reader of a stalled response body gets an error, which also
// counts against the endpoint.
func TestBodyThatStalls(t *testing.T) {
	end := make(chan struct{})
	srv := server(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half")
		_ = http.NewResponseController(w).Flush()
		<-end
	})
	defer close(end)
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	s.transport.StallTimeout = 50 * ms
	resp, err := s.client.Get("http://svc/")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if b, err := io.ReadAll(resp.Body); string(b) != "half" || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("read %q, %v", b, err)
	}
	s.Want(t, success, failure)
}

// TestPerCallLimits checks that a single slow route can have its own AttemptTimeout and
// MaxAttempts.
func TestPerCallLimits(t *testing.T) {
	srv := server(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(100 * ms)
			return
		}
		w.WriteHeader(503)
	})
	s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 30 * ms}}, nil, srv.URL)
	get := func(ctx context.Context, path string) int {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc"+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		code, _ := read2(s.client.Do(req))(t)
		return code
	}
	if code := get(retry.WithAttemptTimeout(t.Context(), 0), "/slow"); code != 200 {
		t.Errorf("a slow route got %d", code)
	}
	s.Want(t, success)
	if code := get(retry.WithMaxAttempts(retry.WithAttemptTimeout(t.Context(), time.Minute), 1), "/"); code != 503 {
		t.Errorf("got %d", code)
	}
	s.Want(t, success, failure)
}
