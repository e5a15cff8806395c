package upgrade

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const (
	ms      = time.Millisecond
	sec     = time.Second
	refuses = 0 // in place of a status
)

var errRefused error = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// inVirtualTime runs a program in virtual time, and afterwards lets the timers run out that it has
// left behind.
func inVirtualTime(t *testing.T, program func(*testing.T)) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) })
		program(t)
	})
}

// newGroup returns a group that logs nothing, and closes it at the end of the test.
func newGroup(t testing.TB, service string, c failover.Config) *failover.Group {
	c.Logger = slog.New(slog.DiscardHandler)
	g := must(failover.New(service, c))
	t.Cleanup(func() { g.Close() })
	return g
}

// withGroup runs a program with one group in virtual time. By default the group has only the primary.
func withGroup(t *testing.T, c failover.Config, program func(*testing.T, *failover.Group)) {
	t.Helper()
	if c.Endpoints == nil {
		c.Endpoints = pair()[:1]
	}
	inVirtualTime(t, func(t *testing.T) { program(t, newGroup(t, "api", c)) })
}

func atMost[N int | int32](t testing.TB, limit, got N, what string) {
	t.Helper()
	if got > limit {
		t.Errorf("%d %s, want at most %d", got, what, limit)
	}
}

func pair() []failover.Endpoint {
	return []failover.Endpoint{{Name: "primary", URL: "http://primary.test"}, {Name: "standby", URL: "http://standby.test", Priority: 1}}
}

func atPrimary(r *http.Request) bool { return r.URL.Host == "primary.test" }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pausing returns the latency of a server that takes 20 ms, and pauses after 10 s of every half minute.
func pausing(length time.Duration) func() time.Duration {
	began := time.Now()
	return func() time.Duration {
		if age := time.Since(began)%(30*sec) - 10*sec; age >= 0 && age < length {
			return length - age + 20*ms
		}
		return 20 * ms
	}
}

// load starts n calls at a fixed interval, each with a timeout, and returns how many of them fail.
func load(n int, interval, timeout time.Duration, call func(ctx context.Context, i int) error) int {
	var calls sync.WaitGroup
	var failed atomic.Int32
	for i := range n {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			if call(ctx, i) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(interval)
	}
	calls.Wait()
	return int(failed.Load())
}

// server is a transport without a network.
type server func(*http.Request) (latency time.Duration, status int)

func (s server) RoundTrip(r *http.Request) (*http.Response, error) {
	latency, status := s(r)
	if status == refuses {
		return nil, errRefused
	}
	if err := sleep(r.Context(), latency); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

// send returns an error unless the response is complete and has the status 200.
func send(ctx context.Context, transport http.RoundTripper, method, path string) error {
	resp, err := transport.RoundTrip(must(http.NewRequestWithContext(ctx, method, "http://api"+path, nil)))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != 200 {
		return errors.New(http.StatusText(resp.StatusCode))
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}
