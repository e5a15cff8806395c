package ordinary

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const ms = time.Millisecond

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// inVirtualTime runs a test, and lets the checks end that are in flight when its groups close.
func inVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) })
			test(t)
		})
	})
}

// newGroup returns a group, by default with the primary a and the standby b.
func newGroup(t testing.TB, c failover.Config) *failover.Group {
	if c.Endpoints == nil {
		c.Endpoints = []failover.Endpoint{{Name: "a", URL: "http://a"}, {Name: "b", URL: "http://b", Priority: 1}}
	}
	c.Logger = slog.New(slog.DiscardHandler)
	g := must(failover.New("api", c))
	t.Cleanup(func() { g.Close() })
	return g
}

func wantActive(t *testing.T, g *failover.Group, want string) {
	t.Helper()
	if a, _ := g.Active(); a.Endpoint != want {
		t.Errorf("%v; want %s", a, want)
	}
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// respond returns a transport that responds with a status, or refuses the connection for 0.
func respond(status func(*http.Request) int) transport {
	return func(r *http.Request) (*http.Response, error) {
		if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GetConn != nil {
			trace.GetConn(r.URL.Host + ":80")
		}
		time.Sleep(ms)
		code := status(r)
		if code == 0 {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return &http.Response{StatusCode: code, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}
}

// request returns a call that succeeds if it gets a whole response with status 200.
func request(via http.RoundTripper, method string) func(context.Context) error {
	return func(ctx context.Context) error {
		resp, err := via.RoundTrip(must(http.NewRequestWithContext(ctx, method, "http://api/", nil)))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		_, err = io.ReadAll(resp.Body)
		return err
	}
}

// failures starts a call at each interval, and returns how many have failed.
func failures(calls int, interval, deadline time.Duration, call func(context.Context) error) int {
	results := make(chan error, calls)
	for range calls {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			defer cancel()
			results <- call(ctx)
		}()
		time.Sleep(interval)
	}
	failed := 0
	for range calls {
		if <-results != nil {
			failed++
		}
	}
	return failed
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
