package failovergrpc_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// Connect makes the connections before the first call, and States shows whether they are ready.
func TestConnect(t *testing.T) {
	a := newServer(t, nil)
	c := make(conns, 16)
	s := newSetup(t, failover.Config{}, []grpc.DialOption{grpc.WithStatsHandler(c)}, a.addr, nobody(t))
	want := func(want map[string]connectivity.State) {
		t.Helper()
		late := time.After(10 * time.Second)
		for {
			got := s.conn.States()
			if maps.Equal(got, want) {
				return
			}
			select {
			case <-late:
				t.Fatalf("the states are %v, want %v", got, want)
			case <-time.After(time.Millisecond):
			}
		}
	}
	want(map[string]connectivity.State{"a": connectivity.Idle, "b": connectivity.Idle})
	s.conn.Connect()
	c.want(t, "+"+a.addr)
	want(map[string]connectivity.State{"a": connectivity.Ready, "b": connectivity.TransientFailure})
	if err := s.group.Update([]failover.Endpoint{{Name: "c", URL: a.addr}}); err != nil {
		t.Fatal(err)
	}
	want(map[string]connectivity.State{"c": connectivity.Idle})
	s.conn.Close()
	s.conn.Connect()
	want(map[string]connectivity.State{})
}

// TestWaitForBreaker checks that a call with WaitForReady waits until an open breaker admits it,
// while other calls fail at once.
func TestWaitForBreaker(t *testing.T) {
	for name, call := range map[string]func(context.Context, testpb.TestServiceClient, ...grpc.CallOption) error{
		"unary": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
			_, err := c.EmptyCall(ctx, &testpb.Empty{}, opts...)
			return err
		},
		"stream": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
			s, err := c.StreamingOutputCall(ctx, &testpb.StreamingOutputCallRequest{}, opts...)
			if err == nil {
				if _, err = s.Recv(); err == io.EOF {
					err = nil
				}
			}
			return err
		},
	} {
		for _, servers := range []int{1, 2} {
			t.Run(fmt.Sprint(name, servers), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					network := newMemoryNetwork(t, nil)
					var addrs []string
					for range servers {
						addrs = append(addrs, network.server(t, nil).addr)
					}
					tripped := func(ctx context.Context, want codes.Code, opts ...grpc.CallOption) {
						c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 1, OpenTimeout: 300 * time.Millisecond}, Retry: retry.Policy{MaxAttempts: 1}}
						s := network.setup(t, c, nil, addrs...)
						for i := range servers {
							s.group.Report(string(rune('a'+i)), status.Error(codes.Unavailable, "down"))
						}
						wantCode(t, call(ctx, s.client, opts...), want)
					}
					wait := grpc.WaitForReady(true)
					tripped(bounded(t), codes.Unavailable)
					tripped(bounded(t), codes.OK, wait)
					short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
					defer cancel()
					tripped(short, codes.DeadlineExceeded, wait)
				})
			})
		}
	}
}

// bothWait starts a call and a stream that wait for an endpoint, and returns the channel for their
// results.
func bothWait(t *testing.T, s *setup) <-chan error {
	ended := make(chan error, 2)
	go func() {
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.WaitForReady(true))
		ended <- err
	}()
	go func() {
		_, err := s.client.FullDuplexCall(bounded(t), grpc.WaitForReady(true))
		ended <- err
	}()
	return ended
}

// TestReplacedWhileCallsWait checks that calls and streams that wait for the only endpoint move to
// its replacement. Until then they spend no retry tokens, which other calls may need.
func TestReplacedWhileCallsWait(t *testing.T) {
	tried := make(chan struct{}, 99)
	var c failover.Config
	c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { tried <- struct{}{} }
	c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) { t.Error("a call that waits was retried") }
	s := newSetup(t, c, nil, nobody(t))
	ended := bothWait(t, s)
	for range 2 {
		select {
		case <-tried:
		case <-time.After(10 * time.Second):
			t.Fatal("a call waits for the first endpoint only")
		}
	}
	if err := s.group.Update([]failover.Endpoint{{Name: "a", URL: newServer(t, nil).addr}}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, <-ended, codes.OK)
	wantCode(t, <-ended, codes.OK)
}

// TestCloseWhileCallsWait checks that Close ends calls and streams that wait for an endpoint, with
// an error that does not blame their callers.
func TestCloseWhileCallsWait(t *testing.T) {
	tried := make(chan struct{}, 99)
	var c failover.Config
	c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { tried <- struct{}{} }
	s := newSetup(t, c, nil, nobody(t))
	ended := bothWait(t, s)
	<-tried
	<-tried
	s.conn.Close()
	for range 2 {
		err := <-ended
		if wantCode(t, err, codes.Canceled); errors.Is(err, context.Canceled) {
			t.Errorf("a caller seems to have cancelled: %v", err)
		}
	}
}
