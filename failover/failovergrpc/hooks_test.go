package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// TestHooksOfAStream checks that for hooks, the attempt ends with a stream's first response, and
// the call ends with the stream. So CallEnd gets the error of a stream that broke long after it was
// opened.
func TestHooksOfAStream(t *testing.T) {
	a := newServer(t, nil)
	attempts, calls := make(chan error, 1), make(chan retry.CallInfo, 1)
	c := failover.Config{}
	c.Retry.Hooks.AttemptEnd = func(_ context.Context, _ retry.Attempt, err error) { attempts <- err }
	c.Retry.Hooks.CallEnd = func(_ context.Context, c retry.CallInfo) { calls <- c }
	s := newSetup(t, c, nil, nobody(t), a.addr)
	for _, tc := range []struct {
		name string
		end  func(st testpb.TestService_FullDuplexCallClient, cancel func()) error
		want codes.Code
		also error
	}{
		{name: "breaks", want: codes.Internal, end: func(st testpb.TestService_FullDuplexCallClient, _ func()) error {
			return st.Send(&testpb.StreamingOutputCallRequest{ResponseStatus: &testpb.EchoStatus{Code: int32(codes.Internal)}})
		}},
		{name: "is given up", want: codes.Canceled, also: context.Canceled, end: func(_ testpb.TestService_FullDuplexCallClient, cancel func()) error {
			cancel()
			return nil
		}},
		{name: "ends well", end: func(st testpb.TestService_FullDuplexCallClient, _ func()) error {
			return st.CloseSend()
		}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		st, err := s.client.FullDuplexCall(ctx)
		if err != nil {
			t.Fatal(err)
		}
		wantCode(t, <-attempts, codes.Unavailable) // at the first endpoint
		if err := errors.Join(st.Send(asks(1)), first(st.Recv())); err != nil {
			t.Fatal(err)
		}
		if err := <-attempts; err != nil {
			t.Errorf("a stream that %s: its attempt ended with %v", tc.name, err)
		}
		if len(calls) > 0 {
			t.Errorf("a stream that %s has ended at once: %+v", tc.name, <-calls)
		}
		if err := tc.end(st, cancel); err != nil {
			t.Error(err)
		}
		_, err = st.Recv()
		if got := <-calls; status.Code(got.Err) != tc.want || tc.also != nil && !errors.Is(got.Err, tc.also) || got.Attempts != 2 {
			t.Errorf("a stream that %s: told %+v", tc.name, got)
		}
		if again := first(st.Recv()); err == nil || err != io.EOF && status.Code(again) != tc.want {
			t.Errorf("a stream that %s: ended with %v, and then with %v", tc.name, err, again)
		}
		cancel()
	}
	s.conn.Close()
	n := map[breaker.Outcome]int{}
	for _, o := range s.Seen() {
		n[o]++
	}
	if n[success] != 3 || n[failure] != 4 { // three times at the first endpoint, and once midway
		t.Errorf("evidence is %v", n)
	}
}

func first[T any](_ T, err error) error { return err }
