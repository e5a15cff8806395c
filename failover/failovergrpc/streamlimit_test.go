package failovergrpc_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestFullConnection fills the server's limit of ten streams per connection with subscriptions.
// Further calls and streams get another connection, and their wait does not count against the
// server.
func TestFullConnection(t *testing.T) {
	virtualtime.Test(t, fullConnection)
}

func fullConnection(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	a := network.server(t, nil, grpc.MaxConcurrentStreams(10))
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: 300 * time.Millisecond}, Breaker: breaker.Config{ConsecutiveFailures: 3}}
	s := network.setup(t, c, nil, a.addr)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	subscribe := func() {
		st, err := s.client.FullDuplexCall(ctx)
		if err == nil {
			if err = st.Send(&testpb.StreamingOutputCallRequest{ResponseParameters: []*testpb.ResponseParameters{{}}}); err == nil {
				_, err = st.Recv()
			}
		}
		if err != nil {
			t.Error(err)
		}
	}
	for range 25 {
		subscribe()
	}
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
		t.Errorf("the breaker is %v", st)
	}
}
