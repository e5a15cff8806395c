// Package calltest has the helpers of the scenarios that call through a group in virtual time.
package calltest

import (
	"context"
	"errors"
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

// InVirtualTime runs a test, and lets the checks end that are in flight when its groups close.
func InVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) })
			test(t)
		})
	})
}

// NewGroup returns a group, by default with the primary a and the standby b.
func NewGroup(t testing.TB, c failover.Config) *failover.Group {
	if c.Endpoints == nil {
		c.Endpoints = []failover.Endpoint{{Name: "a", URL: "http://a"}, {Name: "b", URL: "http://b", Priority: 1}}
	}
	c.Logger = slog.New(slog.DiscardHandler)
	g, err := failover.New("api", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// OneWay returns a one-way mode whose check passes at the standby b, and says nothing about the
// primary. Only the outcomes of calls can then cause a switch.
func OneWay() *failover.ActivePassive {
	return &failover.ActivePassive{CheckStandbysOnly: true, HealthCheck: func(_ context.Context, e failover.Endpoint) error {
		if e.Name != "b" {
			return errors.New("the server replicates no other")
		}
		return nil
	}}
}

// WantActive checks the active endpoint of an active/passive group.
func WantActive(t *testing.T, g *failover.Group, want string) {
	t.Helper()
	if a, _ := g.Active(); a.Endpoint != want {
		t.Errorf("%v; want %s", a, want)
	}
}

// Transport is a function as an http.RoundTripper.
type Transport func(*http.Request) (*http.Response, error)

// RoundTrip calls f.
func (f Transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Respond returns a transport that responds with a status, or refuses the connection for 0.
func Respond(status func(*http.Request) int) Transport {
	return func(r *http.Request) (*http.Response, error) {
		if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GetConn != nil {
			trace.GetConn(r.URL.Host + ":80")
		}
		time.Sleep(time.Millisecond)
		code := status(r)
		if code == 0 {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return &http.Response{StatusCode: code, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}
}

// Request returns a call that succeeds if it gets a whole response with status 200.
func Request(via http.RoundTripper, method string) func(context.Context) error {
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, method, "http://api/", nil)
		if err != nil {
			return err
		}
		resp, err := via.RoundTrip(req)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		_, err = io.ReadAll(resp.Body)
		return err
	}
}

// Failures starts a call at each interval, and returns how many have failed.
func Failures(calls int, interval, deadline time.Duration, call func(context.Context) error) int {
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

// Sleep waits for d or until ctx ends, and returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Pods returns n equally near endpoints.
func Pods(n int) (all []failover.Endpoint) {
	for i := range n {
		all = append(all, failover.Endpoint{Name: fmt.Sprint("pod-", i)})
	}
	return all
}
