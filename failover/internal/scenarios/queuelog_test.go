package scenarios

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// outageTransport fails each request with its function while down is set.
type outageTransport struct {
	down atomic.Bool
	fail func() (*http.Response, error)
}

func (o *outageTransport) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(5 * time.Millisecond)
	if o.down.Load() {
		return o.fail()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// TestLogOfShortOutage checks that the log does not report calls as failed that only waited for
// the end of a short outage and then succeeded.
func TestLogOfShortOutage(t *testing.T) {
	for name, fail := range map[string]func() (*http.Response, error){
		"connection refused": func() (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		},
		"status 503": func() (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var w logBuffer
				g := grouptest.New(t, failover.Config{
					Endpoints: []failover.Endpoint{{URL: "http://svc.test"}},
					Retry:     retry.Policy{AttemptTimeout: time.Second},
					Logger:    slog.New(slog.NewTextHandler(&w, nil)),
				})
				server := &outageTransport{fail: fail}
				client := &http.Client{Transport: failoverhttp.NewTransport(g, server)}
				time.AfterFunc(5*time.Second, func() { server.down.Store(true) })
				time.AfterFunc(9*time.Second, func() { server.down.Store(false) })
				var calls sync.WaitGroup
				steadily(&calls, 20*time.Second, func() { mustGet(t.Context(), t, client) })
				calls.Wait()
				log := w.take()
				if !strings.Contains(log, "had to wait in the queue") || strings.Contains(log, "calls failed") {
					t.Errorf("all calls have succeeded, but the log says:\n%s", log)
				}
			})
		})
	}
}

func mustGet(ctx context.Context, t *testing.T, client *http.Client) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc.test/", nil)
	if err != nil {
		t.Error(err)
		return
	}
	resp, err := client.Do(req)
	if err != nil {
		t.Error(err)
		return
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Errorf("a call has ended with status %d", resp.StatusCode)
	}
}
