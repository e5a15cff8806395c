package failoverhttp_test

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestWaitForFreeConnection limits the base to two connections, so that most of 40 calls time out
// waiting for one. That must not count against the server, whichever timeout ends the wait.
func TestWaitForFreeConnection(t *testing.T) {
	for name, tc := range map[string]struct {
		wrapped          bool
		attempt, timeout time.Duration
	}{
		"attempts time out":    {false, 300 * ms, 0},
		"calls time out":       {false, 0, 300 * ms},
		"the base is wrapped":  {true, 300 * ms, 0},
		"wrapped, and by call": {true, 0, 300 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				limited := pipeServer(t, func(int, http.ResponseWriter, *http.Request) { time.Sleep(50 * ms) })
				limited.MaxConnsPerHost = 2
				var base http.RoundTripper = limited
				if tc.wrapped {
					base = stub(limited.RoundTrip)
				}
				s := newSetup(t, failover.Config{
					Retry:   retry.Policy{MaxAttempts: 1, AttemptTimeout: tc.attempt},
					Breaker: breaker.Config{ConsecutiveFailures: 5},
				}, base, "http://pipe")
				s.client.Timeout = tc.timeout
				var calls sync.WaitGroup
				for range 40 {
					calls.Go(func() {
						if resp, err := s.client.Get("http://svc/"); err == nil {
							_ = resp.Body.Close()
						}
					})
				}
				calls.Wait()
				if e := s.group.Explain().Endpoints[0]; e.State != breaker.Closed {
					t.Errorf("the breaker is %v", e.State)
				}
			})
		})
	}
}

// TestLimitOfConnections checks that MaxConnsPerHost still holds after slow requests have made the
// Transport abandon old connections. Each request that the server holds occupies one connection.
func TestLimitOfConnections(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const most = 3
		held := 0
		var mu sync.Mutex
		over, both := make(chan struct{}), make(chan bool)
		l := make(pipes)
		srv := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { //nolint:gosec // it has no network
			switch r.URL.Path {
			case "/slow":
				<-r.Context().Done()
			case "/both": // two at a time
				select {
				case both <- true:
				case <-both:
				}
			case "/hold":
				mu.Lock()
				held++
				mu.Unlock()
				<-over
			}
		})}
		var calls sync.WaitGroup
		calls.Go(func() { _ = srv.Serve(l) })
		base := &http.Transport{MaxConnsPerHost: most, DialContext: l.dial}
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, "http://pipe")
		get := func(path string) { calls.Go(func() { _, _ = read2(s.client.Get("http://svc" + path))(t) }) }
		get("/hold")
		get("/both")
		get("/both")
		time.Sleep(ms)
		for range 2 { // each on a connection that has had a response before
			req := request(t, "GET", "http://svc/slow", "")
			if resp, err := s.client.Do(req.WithContext(retry.WithAttemptTimeout(t.Context(), 50*ms))); err == nil {
				_ = resp.Body.Close()
			}
		}
		for range 2 * most {
			get("/hold")
		}
		synctest.Wait()
		mu.Lock()
		if held != most {
			t.Errorf("%d connections at a time", held)
		}
		mu.Unlock()
		close(over)
		synctest.Wait()
		s.transport.CloseIdleConnections()
		_ = srv.Close()
		calls.Wait()
	})
}

// pipes is a listener without a network.
type pipes chan net.Conn

func (l pipes) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	c, own := net.Pipe()
	select {
	case l <- own:
		return c, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l pipes) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipes) Close() error   { close(l); return nil }
func (l pipes) Addr() net.Addr { return &net.TCPAddr{} }
