package failovergrpc_test

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// expiring is a context whose deadline expires when over is closed.
type expiring struct {
	context.Context
	over chan struct{}
}

func (e expiring) Done() <-chan struct{} { return e.over }

func (e expiring) Err() error {
	select {
	case <-e.over:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// TestResponseJustBeforeTheDeadline expires the caller's deadline just after the response. The call
// returns that response, unless it would have been retried.
func TestResponseJustBeforeTheDeadline(t *testing.T) {
	for code := codes.OK; code <= codes.Unauthenticated; code++ {
		t.Run(code.String(), func(t *testing.T) {
			ctx := expiring{context.Background(), make(chan struct{})}
			slow := grpc.WithUnaryInterceptor(func(own context.Context, m string, q, r any, cc *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
				defer close(ctx.over)
				return next(own, m, q, r, cc, o...)
			})
			s := newSetup(t, failover.Config{}, []grpc.DialOption{slow}, newServer(t, says(code, 0)).addr)
			_, err := s.client.EmptyCall(failovergrpc.WithResend(ctx), &testpb.Empty{})
			if code == codes.Unavailable {
				wantCode(t, err, codes.DeadlineExceeded)
			} else {
				wantCode(t, err, code)
			}
		})
	}
}

// madeUp is a stream that an interceptor has created without gRPC, and that never responds.
type madeUp struct {
	grpc.ClientStream
	ctx context.Context
}

func (s madeUp) Header() (metadata.MD, error) { <-s.ctx.Done(); return nil, s.ctx.Err() }

// TestCloseAfterStreamOfInterceptor checks that Close returns although the end of a stream is never
// reported, whether or not its caller has abandoned it.
func TestCloseAfterStreamOfInterceptor(t *testing.T) {
	own := grpc.WithStreamInterceptor(func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, _ string, _ grpc.Streamer, _ ...grpc.CallOption) (grpc.ClientStream, error) {
		return madeUp{ctx: ctx}, nil
	})
	for _, givenUp := range []bool{true, false} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newSetup(t, failover.Config{}, []grpc.DialOption{own}, "passthrough:///unused")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if _, err := s.client.FullDuplexCall(ctx); err != nil {
				t.Fatal(err)
			}
			if givenUp {
				cancel()
			}
			if err := s.conn.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
