package failovergrpc_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/retry"
)

// A call that ended before its deadline is not a timeout, even if there was no time left for
// another attempt.
func TestNoTimeIsNoTimeout(t *testing.T) {
	a := newServer(t, pushes(codes.ResourceExhausted, "9000"))
	s := newSetup(t, failover.Config{}, nil, a.addr)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
	defer cancel()
	_, err := s.client.EmptyCall(failovergrpc.WithResend(ctx), &testpb.Empty{})
	var tried *retry.Error
	if status.Code(err) != codes.ResourceExhausted || !errors.As(err, &tried) || tried.Stop == nil {
		t.Fatalf("ended with %v", err)
	}
	var n net.Error
	if errors.Is(err, context.DeadlineExceeded) || tried.Timeout() || errors.As(err, &n) && n.Timeout() {
		t.Errorf("a timeout: %#v", err)
	}
}

// TestStatusRevealsNoCause checks that the status reveals no more than gRPC's own would, because a
// server may forward it to its client. The wrapped error has the details.
func TestStatusRevealsNoCause(t *testing.T) {
	a := newServer(t, hold)
	s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 50 * time.Millisecond}}, nil, a.addr)
	_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
	// The server may notice the end of the call first, and word the status differently.
	if st := status.Convert(err); st.Code() != codes.DeadlineExceeded || strings.Contains(st.Message(), "attempt") || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a late attempt: %v", st)
	}
	secret := errors.New("secret")
	for name, act := range map[string]func(context.Context, int) error{
		"during an attempt":   hold,
		"between two of them": pushes(codes.Unavailable, "9000"),
	} {
		a := newServer(t, act)
		s := newSetup(t, failover.Config{}, nil, a.addr)
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() {
			a.await(t, 1, 0)
			cancel(secret)
		}()
		_, err := s.client.EmptyCall(failovergrpc.WithResend(ctx), &testpb.Empty{})
		if st := status.Convert(err); st.Code() != codes.Canceled || st.Message() != context.Canceled.Error() || !errors.Is(err, secret) {
			t.Errorf("%s: %v: %v", name, st, err)
		}
	}
}

// TestTextHasTheCode checks that the text of an error has the code in gRPC's format, even if the
// error does not come from gRPC.
func TestTextHasTheCode(t *testing.T) {
	a := newServer(t, hold)
	s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 50 * time.Millisecond}, Breaker: breaker.Config{ConsecutiveFailures: 1, OpenTimeout: time.Hour}}, nil, a.addr)
	for _, want := range []codes.Code{codes.DeadlineExceeded, codes.Unavailable, codes.Internal} { // the second call is refused
		if want == codes.Internal {
			if err := s.group.Update([]failover.Endpoint{{Name: "b", URL: "http://b"}}); err != nil {
				t.Fatal(err)
			}
		}
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
		if err == nil || !strings.HasPrefix(err.Error(), "rpc error: code = "+want.String()+" desc = ") {
			t.Errorf("the text is %q", err)
		}
	}
}

// TestNoEndpointReady checks that a call that has timed out waiting for several endpoints reports
// their connection error.
func TestNoEndpointReady(t *testing.T) {
	away := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("away") })
	s := newSetup(t, failover.Config{}, []grpc.DialOption{away}, nobody(t), nobody(t))
	for name, call := range map[string]func(context.Context) error{
		"unary": func(ctx context.Context) error {
			_, err := s.client.EmptyCall(ctx, &testpb.Empty{}, grpc.WaitForReady(true))
			return err
		},
		"stream": func(ctx context.Context) error {
			_, err := s.client.FullDuplexCall(ctx, grpc.WaitForReady(true))
			return err
		},
	} {
		var err error
		for _, timeout := range []time.Duration{50 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second} { // a busy machine may not have tried by then
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			err = call(ctx)
			cancel()
			if strings.Contains(status.Convert(err).Message(), "away") {
				break
			}
		}
		if wantCode(t, err, codes.DeadlineExceeded); !strings.Contains(err.Error(), "away") || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestStatusAfterAResponse checks that the end of the context that a Conn creates for a stream is
// not attributed to the caller.
func TestStatusAfterAResponse(t *testing.T) {
	for _, code := range []codes.Code{codes.Canceled, codes.DeadlineExceeded} {
		t.Run(code.String(), func(t *testing.T) {
			s := newSetup(t, failover.Config{}, nil, newServer(t, nil).addr)
			st, err := s.client.FullDuplexCall(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			_ = st.Send(asks(1))
			if _, err := st.Recv(); err != nil {
				t.Fatal(err)
			}
			_ = st.Send(&testpb.StreamingOutputCallRequest{ResponseStatus: &testpb.EchoStatus{Code: int32(code), Message: "the server's"}})
			_, err = st.Recv()
			cancelled, late := errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded)
			if wantCode(t, err, code); cancelled || late != (code == codes.DeadlineExceeded) || status.Convert(err).Message() != "the server's" {
				t.Errorf("%v is context.Canceled: %t, context.DeadlineExceeded: %t", err, cancelled, late)
			}
		})
	}
}
