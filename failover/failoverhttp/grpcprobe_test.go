package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// unavailableServer is a gRPC-Web server that sends its headers at once, and UNAVAILABLE after a delay.
type unavailableServer struct {
	client *http.Client
	delay  atomic.Int64
}

// newUnavailableServer returns a server whose circuit breaker has opened.
func newUnavailableServer(t *testing.T, attemptTimeout time.Duration) *unavailableServer {
	t.Helper()
	s := new(unavailableServer)
	base := pipeServer(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/grpc-web+proto")
		_ = http.NewResponseController(w).Flush()
		if testbed.Sleep(r.Context(), time.Duration(s.delay.Load())) == nil {
			_, _ = io.WriteString(w, web(0x80, "grpc-status: 14\r\n"))
		}
	})
	g, err := failover.New("svc", failover.Config{
		Endpoints: []failover.Endpoint{{URL: "http://a"}},
		Breaker:   breaker.Config{AttemptTimeout: attemptTimeout},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	s.client = &http.Client{Transport: failoverhttp.NewTransport(g, base)}
	for range 100 {
		if errors.Is(s.call(t.Context()), breaker.ErrOpen) {
			return s
		}
	}
	t.Fatal("the circuit breaker has not opened")
	return nil
}

func (s *unavailableServer) post(ctx context.Context) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://svc/", strings.NewReader(web(0, "request")))
	if err != nil {
		return nil, err
	}
	return s.client.Do(r)
}

// call makes a call, and reads its response.
func (s *unavailableServer) call(ctx context.Context) error {
	resp, err := s.post(ctx)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// The trailer can come late because the server, the network or this process is busy.
func TestALateGRPCStatusFailsAProbe(t *testing.T) {
	for name, attemptTimeout := range map[string]time.Duration{"defaults": 0, "AttemptTimeout": time.Second} {
		inBubble(t, name, func(t *testing.T) {
			s := newUnavailableServer(t, attemptTimeout)
			s.delay.Store(int64(100 * time.Millisecond))
			admitted := 0
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				if s.call(t.Context()) != nil {
					admitted = 0
					continue
				}
				admitted++
				if admitted > 2 {
					t.Fatal("a probe that failed has closed the circuit breaker")
				}
			}
		})
	}
}

func TestAnIdleGRPCStreamIsASuccessfulProbe(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct{ attemptTimeout, deadline, wantDelay time.Duration }{
		"a long deadline":        {0, time.Hour, 250 * ms},
		"a short deadline":       {0, 200 * ms, 50 * ms},
		"a short AttemptTimeout": {100 * ms, time.Hour, 250 * ms}, // It ends when the response begins.
		"hardly any time":        {0, 40 * ms, 20 * ms},
	} {
		inBubble(t, name, func(t *testing.T) {
			s := newUnavailableServer(t, tc.attemptTimeout)
			s.delay.Store(int64(time.Hour))
			time.Sleep(30 * time.Second) // The next call is a probe.
			for i, want := range []time.Duration{tc.wantDelay, 20 * ms} {
				ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
				start := time.Now()
				resp, err := s.post(ctx)
				if err != nil {
					t.Fatalf("call %d: %v", i, err)
				}
				if took := time.Since(start); took != want {
					t.Errorf("call %d has returned after %v, want %v", i, took, want)
				}
				_ = resp.Body.Close()
				cancel()
			}
		})
	}
}
