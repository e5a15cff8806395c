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
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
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
		Retry:     retry.Policy{AttemptTimeout: attemptTimeout},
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
		"a long deadline":        {0, time.Hour, 500 * ms},
		"a short deadline":       {0, 220 * ms, 70 * ms},
		"a short AttemptTimeout": {100 * ms, time.Hour, 40 * ms},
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

// Only a failure that waiting could have caught is a reason to delay the next idle stream.
func TestWhichGRPCResultsMakeTheNextCallWait(t *testing.T) {
	const ms = time.Millisecond
	trailer := func(status string) string { return web(0x80, "grpc-status: "+status+"\r\n") }
	for name, tc := range map[string]struct {
		header, body     string
		delay, wantDelay time.Duration
	}{
		"a failure in the trailer":   {"", trailer("14"), 0, 500 * ms},
		"one that comes late":        {"", trailer("14"), 100 * ms, 500 * ms},
		"the cut of an idle stream":  {"", trailer("14"), time.Minute, 20 * ms},
		"a failure after a message":  {"", web(0, "reply") + trailer("14"), 100 * ms, 20 * ms},
		"a failure in the header":    {"14", "", 0, 20 * ms},
		"an error of the caller":     {"", trailer("5"), 0, 20 * ms},
		"a stream that has no event": {"", trailer("0"), 0, 20 * ms},
	} {
		inBubble(t, name, func(t *testing.T) {
			base := pipeServer(t, func(n int, w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/grpc-web+proto")
				if n > 1 {
					_ = http.NewResponseController(w).Flush()
					<-r.Context().Done()
					return
				}
				w.Header().Set("Grpc-Status", tc.header)
				_ = http.NewResponseController(w).Flush()
				time.Sleep(tc.delay)
				_, _ = io.WriteString(w, tc.body)
			})
			s := newSetup(t, failover.Config{}, base, "http://a")
			read2(s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody))(t)
			for i, want := range []time.Duration{tc.wantDelay, 20 * ms} {
				start := time.Now()
				resp, err := s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody)
				if err != nil {
					t.Fatal(err)
				}
				if took := time.Since(start); took != want {
					t.Errorf("stream %d has begun after %v, want %v", i, took, want)
				}
				_ = resp.Body.Close()
			}
		})
	}
}

// The server has had time to work on such a call.
func TestALateGRPCStatusCausesNoRetry(t *testing.T) {
	for _, status := range []string{"14", "8", "2"} {
		inBubble(t, status, func(t *testing.T) {
			var requests atomic.Int64
			base := pipeServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.Header().Set("Content-Type", "application/grpc")
				_ = http.NewResponseController(w).Flush()
				time.Sleep(100 * time.Millisecond)
				w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
			})
			s := newSetup(t, failover.Config{}, base, "http://a")
			s.transport.ResendStatus = func(int) bool { return true }
			for range 5 {
				resp, err := s.client.Post("http://svc/", "application/grpc", http.NoBody)
				if read(t, resp, err); resp.Trailer.Get("Grpc-Status") != status {
					t.Errorf("the trailer is %v", resp.Trailer)
				}
			}
			if n := requests.Load(); n != 5 {
				t.Errorf("5 calls have sent %d requests", n)
			}
		})
	}
}

// A server that sheds load refuses some calls at once, and sends the headers of the others early.
func TestFailuresDelayOnlyOneIdleGRPCStream(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base := pipeServer(t, func(n int, w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/grpc-web+proto")
			if n%2 == 1 {
				_, _ = io.WriteString(w, web(0x80, "grpc-status: 14\r\n"))
				return
			}
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		s := newSetup(t, failover.Config{}, base, "http://a")
		delayed := 0
		for range 20 {
			start := time.Now()
			resp, err := s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			if time.Since(start) > 20*time.Millisecond {
				delayed++
			}
			_ = resp.Body.Close()
		}
		if delayed != 1 {
			t.Errorf("%d calls were delayed, want 1", delayed)
		}
	})
}

// In a partial outage, a late failure keeps counting as a broken response.
func TestAPromptGRPCSuccessSuspendsTheLongerWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		trailer := web(0x80, "grpc-status: 14\r\n")
		base := pipeServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc-web+proto")
			if n == 2 {
				_, _ = io.WriteString(w, web(0, "reply"))
				return
			}
			_ = http.NewResponseController(w).Flush()
			time.Sleep(100 * time.Millisecond)
			_, _ = io.WriteString(w, trailer)
		})
		s := newSetup(t, failover.Config{}, base, "http://a")
		for i, want := range []time.Duration{20 * time.Millisecond, 0, 20 * time.Millisecond, 100 * time.Millisecond} {
			start := time.Now()
			resp, err := s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody)
			if took := time.Since(start); took != want {
				t.Errorf("call %d has returned after %v, want %v", i, took, want)
			}
			read(t, resp, err)
		}
	})
}
