package failovergrpc_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestHedge checks that a repeatable unary call is hedged, and that the caller gets all results
// from the winning attempt. Other unary calls and streams are not hedged.
func TestHedge(t *testing.T) {
	t.Parallel()
	slow := func(ctx context.Context, _ int) error {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
		return nil
	}
	first, second := newServer(t, slow), newServer(t, nil)
	c := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 20 * time.Millisecond}}}
	s := newSetup(t, c, nil, first.addr, second.addr)

	var header, trailer metadata.MD
	var from peer.Peer
	ctx := failovergrpc.WithResend(bounded(t))
	reply, err := s.client.UnaryCall(ctx, &testpb.SimpleRequest{ResponseSize: 7}, grpc.Header(&header), grpc.Trailer(&trailer), grpc.Peer(&from))
	if err != nil || len(reply.GetPayload().GetBody()) != 7 || from.Addr.String() != second.addr {
		t.Errorf("%v of %v: %v", reply, from.Addr, err)
	}
	if n, _ := first.seen(); n > 1 { // 0 if the hedge got its response before the first server had a connection
		t.Errorf("the first server got %d calls", n)
	}
	second.wants(t, 1, 0)
	s.Want(t, success) // the cancelled attempt does not count

	if _, err := s.client.UnaryCall(bounded(t), &testpb.SimpleRequest{}); err != nil {
		t.Error(err)
	}
	stream, err := s.client.StreamingOutputCall(ctx, &testpb.StreamingOutputCallRequest{ResponseParameters: []*testpb.ResponseParameters{{Size: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = stream.Recv()
	}
	second.wants(t, 1, 0)
}

// A hedge begins while the first attempt may be writing to the caller's reply. The race detector
// finds out if the two touch the same memory.
func TestHedgeHasItsOwnReply(t *testing.T) {
	reply := &testpb.SimpleResponse{}
	var attempts atomic.Int32
	answers := grpc.WithUnaryInterceptor(func(ctx context.Context, _ string, _, reply any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		m := reply.(*testpb.SimpleResponse)
		*m = testpb.SimpleResponse{ServerId: "first"} // Reset's first write, before any synchronization that would order the two
		if attempts.Add(1) == 1 {
			<-ctx.Done()
			return ctx.Err()
		}
		*m = testpb.SimpleResponse{ServerId: "second"}
		return nil
	})
	c := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: time.Millisecond}}}
	s := newSetup(t, c, []grpc.DialOption{answers}, "passthrough:///a")
	if err := s.conn.Invoke(failovergrpc.WithResend(bounded(t)), "/m", &testpb.Empty{}, reply); err != nil || reply.GetServerId() != "second" {
		t.Errorf("got %v, %v, want that of the second attempt", reply, err)
	}
}

// If only the caller can make a reply there are no hedges, because they would write to the same
// one.
func TestNoHedgeWithoutAReply(t *testing.T) {
	for _, reply := range []any{&holder{}, &struct{ *testpb.SimpleResponse }{new(testpb.SimpleResponse)}, map[string]int{}, nil} {
		virtualtime.Test(t, func(t *testing.T) {
			attempts := 0
			answers := grpc.WithUnaryInterceptor(func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
				attempts++
				time.Sleep(time.Second)
				return nil
			})
			c := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: time.Millisecond}}}
			s := newSetup(t, c, []grpc.DialOption{answers}, "passthrough:///a")
			err := s.conn.Invoke(failovergrpc.WithResend(t.Context()), "/m", &testpb.Empty{}, reply)
			if err != nil || attempts != 1 {
				t.Errorf("%T: %d attempts, %v", reply, attempts, err)
			}
		})
	}
}

// slowPrimary responds with the requested code. At the authority "a", it takes 2 s if FillServerId is set.
type slowPrimary struct {
	testpb.UnimplementedTestServiceServer
}

func (slowPrimary) UnaryCall(ctx context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	atPrimary := metadata.ValueFromIncomingContext(ctx, ":authority")[0] == "a"
	if atPrimary && r.GetFillServerId() {
		select {
		case <-ctx.Done():
		case <-time.After(2 * time.Second):
		}
	}
	return &testpb.SimpleResponse{}, status.Error(codes.Code(r.GetResponseStatus().GetCode()), "as requested")
}

// The primary takes 2 s for the last two calls, and the standby responds to the last hedge with NotFound.
// That ends the call at once only if the primary has recently returned the same code.
func TestHedgeComparesTheCodesOfErrors(t *testing.T) {
	for earlier, atOnce := range map[codes.Code]bool{codes.NotFound: true, codes.InvalidArgument: false, codes.ResourceExhausted: false} {
		virtualtime.Test(t, func(t *testing.T) {
			server := grpc.NewServer()
			testpb.RegisterTestServiceServer(server, slowPrimary{})
			listener := bufconn.Listen(1 << 16)
			go server.Serve(listener)
			t.Cleanup(server.Stop)
			dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) })
			c := failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 30 * time.Millisecond}}}
			s := newSetup(t, c, []grpc.DialOption{dialer}, "passthrough:///a", "passthrough:///b")
			call := func(code codes.Code, slow bool) time.Duration {
				began := time.Now()
				request := &testpb.SimpleRequest{ResponseStatus: &testpb.EchoStatus{Code: int32(code)}, FillServerId: slow}
				if _, err := s.client.UnaryCall(failovergrpc.WithResend(t.Context()), request); status.Code(err) != code {
					t.Fatalf("got %v, want %v", err, code)
				}
				return time.Since(began)
			}
			call(earlier, false)
			for range 50 {
				call(codes.OK, false)
			}
			call(codes.OK, true)
			if took := call(codes.NotFound, true); (took < 500*time.Millisecond) != atOnce {
				t.Errorf("after %v at the primary, NotFound took %v", earlier, took)
			}
		})
	}
}
