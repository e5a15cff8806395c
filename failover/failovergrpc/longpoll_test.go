package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// A call or stream that is marked as a long poll may end by its deadline without counting as a
// failure.
func TestLongPoll(t *testing.T) {
	virtualtime.Test(t, longPoll)
}

func longPoll(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	a := network.server(t, hold)
	s := network.setup(t, failover.Config{}, nil, a.addr)
	unary := func(ctx context.Context) error {
		_, err := s.client.EmptyCall(ctx, &testpb.Empty{})
		return err
	}
	stream := func(ctx context.Context) error {
		st, err := s.client.StreamingOutputCall(ctx, &testpb.StreamingOutputCallRequest{})
		if err == nil {
			_, err = st.Recv()
		}
		return err
	}
	for name, poll := range map[string]func(context.Context) error{"unary": unary, "stream": stream} {
		before := s.Seen()
		for _, marked := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			if marked {
				ctx = breaker.WithLongPoll(ctx)
			}
			wantCode(t, poll(ctx), codes.DeadlineExceeded)
			cancel()
			if marked {
				s.Want(t, before...)
			}
		}
		s.Want(t, append(before, failure)...)
		if t.Failed() {
			t.Fatal(name)
		}
	}
}

// TestWatchesEndByTheirDeadline checks that a watch stream that ends by its caller's deadline is
// not a failure, even if the interceptors of retrygrpc end it slightly earlier at the server.
func TestWatchesEndByTheirDeadline(t *testing.T) {
	virtualtime.Test(t, watchesEndByTheirDeadline)
}

func watchesEndByTheirDeadline(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	a := network.server(t, func(ctx context.Context, _ int) error {
		if err := grpc.SendHeader(ctx, nil); err != nil {
			return err
		}
		return hold(ctx, 0)
	}, grpc.StreamInterceptor(retrygrpc.StreamServerInterceptor))
	s := network.setup(t, failover.Config{}, nil, a.addr)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	st, err := s.client.StreamingOutputCall(ctx, &testpb.StreamingOutputCallRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Header(); err != nil {
		t.Fatal(err)
	}
	_, err = st.Recv()
	wantCode(t, err, codes.DeadlineExceeded)
	s.Want(t, success)
}
