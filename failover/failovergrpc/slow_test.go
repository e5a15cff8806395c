package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// TestSlowCall checks that a slow call does not replace a connection on which later calls get
// responses.
func TestSlowCall(t *testing.T) {
	for timeout := 100 * time.Millisecond; !slowCall(t, timeout); timeout *= 2 {
		t.Logf("no other call was answered within %v", timeout)
	}
}

// slowCall reports whether a later call got its response before the slow one timed out.
func slowCall(t *testing.T, timeout time.Duration) bool {
	a := newServer(t, func(ctx context.Context, n int) error {
		if n == 2 {
			return hold(ctx, n)
		}
		return nil
	})
	c := make(conns, 16)
	s := newSetup(t, failover.Config{}, []grpc.DialOption{grpc.WithStatsHandler(c)}, a.addr)
	emptyUnary(t, s.client)
	c.want(t, "+"+a.addr)
	slow := make(chan error, 1)
	go func() {
		_, err := s.client.EmptyCall(retry.WithAttemptTimeout(bounded(t), timeout), &testpb.Empty{})
		slow <- err
	}()
	a.await(t, 2, 0)
	emptyUnary(t, s.client)
	if len(slow) > 0 {
		return false
	}
	if err := <-slow; err == nil {
		t.Error("the slow call was answered")
	}
	emptyUnary(t, s.client)
	c.want(t)
	return true
}
