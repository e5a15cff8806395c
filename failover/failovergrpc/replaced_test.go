package failovergrpc_test

import (
	"context"
	"net"
	"sync"
	"testing"

	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/retry"
)

// newRaw returns the address of a server that hands each connection to serve, together with its
// listener.
func newRaw(tb testing.TB, serve func(net.Listener, net.Conn)) string {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	var all sync.WaitGroup
	tb.Cleanup(all.Wait)
	tb.Cleanup(func() { _ = l.Close() })
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer func() { _ = c.Close() }()
				serve(l, c)
			})
		}
	})
	return l.Addr().String()
}

// once configures calls with a single attempt, so that only a free failover reaches another
// endpoint.
func once() failover.Config {
	return failover.Config{Retry: retry.Policy{MaxAttempts: 1}, Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}
}

// leaves is a pod that refuses a call unprocessed and shuts down, after which its port is closed.
func leaves(l net.Listener, c net.Conn) { testserver.RefuseAndLeave(c, func() { _ = l.Close() }) }

// drains is the same behind a proxy that goes on to accept connections while it shuts down.
func drains(_ net.Listener, c net.Conn) { testserver.RefuseAndLeave(c, func() {}) }

// TestLeavingPod checks that a call to a pod that is shutting down fails over without a token,
// whatever its method, if the pod has refused it unprocessed. By then gRPC has tried twice. The
// same holds if the next pod is being replaced too.
func TestLeavingPod(t *testing.T) {
	for name, pods := range map[string][]func(net.Listener, net.Conn){
		"gone":          {leaves},
		"draining":      {drains},
		"one by one":    {leaves, drains, leaves},
		"all at a time": {drains, drains, drains, drains, drains},
	} {
		t.Run(name, func(t *testing.T) {
			var addrs []string
			for _, serve := range pods {
				addrs = append(addrs, newRaw(t, serve))
			}
			stays := newServer(t, nil)
			s := newSetup(t, once(), nil, append(addrs, stays.addr)...)
			if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
				t.Error(err)
			}
			stays.wants(t, 1, 0)
		})
	}
}

// TestFinishingPod checks that an in-flight call completes at a pod that is shutting down, and that
// later calls go to another pod.
func TestFinishingPod(t *testing.T) {
	finish := make(chan struct{})
	old := newServer(t, func(_ context.Context, n int) error {
		if n == 1 {
			<-finish
		}
		return nil
	})
	next := newServer(t, nil)
	s := newSetup(t, once(), nil, old.addr, next.addr)
	call := func() error {
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
		return err
	}
	answered := make(chan error, 1)
	go func() { answered <- call() }()
	old.await(t, 1, 0)
	stopped := make(chan struct{})
	go func() { old.GracefulStop(); close(stopped) }()
	for moved := 0; moved == 0; moved, _ = next.seen() {
		if err := call(); err != nil {
			t.Fatal(err)
		}
	}
	close(finish)
	if err := <-answered; err != nil {
		t.Error(err)
	}
	<-stopped
}

// TestRemovedPod removes a pod from the group and closes its connection after a call has chosen it,
// but before the call is sent. The pod gets the call if it is still running, and otherwise another
// one does.
func TestRemovedPod(t *testing.T) {
	for name, stays := range map[string]bool{"there": true, "gone": false} {
		t.Run(name, func(t *testing.T) {
			old, next := newServer(t, nil), newServer(t, nil)
			var s *setup
			c := once()
			c.Retry.Hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
				if a.Number > 1 {
					return ctx
				}
				if err := s.group.Update([]failover.Endpoint{{Name: "b", URL: next.addr}}); err != nil {
					t.Error(err)
				}
				if _, connected := s.conn.States()["a"]; connected {
					t.Error("the connection is still there")
				}
				if !stays {
					old.Stop()
				}
				return ctx
			}
			s = newSetup(t, c, nil, old.addr, next.addr)
			s.conn.Connect()
			if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
				t.Error(err)
			}
			if calls, _ := old.seen(); (calls == 1) != stays {
				t.Errorf("the pod got %d calls", calls)
			}
		})
	}
}
