package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/retry"
)

// soon is the act of a server that returns RESOURCE_EXHAUSTED with a retry delay.
func soon(context.Context, int) error {
	s, _ := status.New(codes.ResourceExhausted, "as told").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Millisecond)})
	return s.Err()
}

// pushes returns an act that responds with a code and a pushback.
func pushes(code codes.Code, ms string) func(context.Context, int) error {
	return func(ctx context.Context, _ int) error {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("grpc-retry-pushback-ms", ms))
		return status.Error(code, "as told")
	}
}

func late(ctx context.Context, _ int) error {
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func TestWhatIsResent(t *testing.T) {
	for name, tc := range map[string]struct {
		act    func(context.Context, int) error
		repeat bool // the call is repeatable
		late   bool // the attempt times out
		second int  // calls at the second server
		seen   []breaker.Outcome
	}{
		"the server says it is unavailable":        {act: unavailable, repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"to a call that must not run twice":        {act: unavailable, seen: []breaker.Outcome{failure}},
		"and never to come back":                   {act: pushes(codes.Unavailable, "-1"), repeat: true, seen: []breaker.Outcome{failure}},
		"and how long to wait":                     {act: pushes(codes.Unavailable, "60000"), repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"exhausted":                                {act: says(codes.ResourceExhausted, 0), repeat: true, seen: []breaker.Outcome{failure}},
		"exhausted for a while":                    {act: soon, repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"exhausted, with a pushback":               {act: pushes(codes.ResourceExhausted, "1"), repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"the attempt times out":                    {act: late, late: true, seen: []breaker.Outcome{failure}},
		"the attempt times out and may":            {act: late, late: true, repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"somebody's deadline is exceeded":          {act: says(codes.DeadlineExceeded, 0), seen: []breaker.Outcome{failure}},
		"somebody's deadline is exceeded, and may": {act: says(codes.DeadlineExceeded, 0), repeat: true, second: 1, seen: []breaker.Outcome{failure, success}},
		"internal":               {act: says(codes.Internal, 0), repeat: true, seen: []breaker.Outcome{failure}},
		"unknown":                {act: says(codes.Unknown, 0), repeat: true, seen: []breaker.Outcome{failure}},
		"data loss":              {act: says(codes.DataLoss, 0), repeat: true, seen: []breaker.Outcome{failure}},
		"canceled by the server": {act: says(codes.Canceled, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"invalid":                {act: says(codes.InvalidArgument, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"invalid, and come back": {act: pushes(codes.InvalidArgument, "1"), repeat: true, seen: []breaker.Outcome{neutral}},
		"not found":              {act: says(codes.NotFound, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"exists":                 {act: says(codes.AlreadyExists, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"denied":                 {act: says(codes.PermissionDenied, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"unauthenticated":        {act: says(codes.Unauthenticated, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"precondition":           {act: says(codes.FailedPrecondition, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"aborted":                {act: says(codes.Aborted, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"out of range":           {act: says(codes.OutOfRange, 0), repeat: true, seen: []breaker.Outcome{neutral}},
		"unimplemented":          {act: says(codes.Unimplemented, 0), repeat: true, seen: []breaker.Outcome{neutral}},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := newServer(t, tc.act), newServer(t, nil)
			c := failover.Config{}
			if tc.late {
				c.Retry.AttemptTimeout = 200 * time.Millisecond
			}
			s := newSetup(t, c, nil, first.addr, second.addr)
			s.conn.Resend = func(method string) bool {
				return tc.repeat && method == testpb.TestService_EmptyCall_FullMethodName
			}
			_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
			if (err == nil) != (tc.second > 0) {
				t.Errorf("ended with %v", err)
			}
			first.wants(t, 1, 0)
			second.wants(t, tc.second, 0)
			s.Want(t, tc.seen...)
		})
	}
}

// TestRetryCode checks that RetryCode applies only to codes that a server has returned.
func TestRetryCode(t *testing.T) {
	for code, want := range map[codes.Code]struct {
		repeat bool
		second int
	}{
		codes.Aborted:           {true, 1},
		codes.Internal:          {false, 0}, // the call may have been executed
		codes.Unavailable:       {true, 0},
		codes.ResourceExhausted: {true, 1},
		codes.NotFound:          {true, 0},
	} {
		t.Run(code.String(), func(t *testing.T) {
			first, second := newServer(t, says(code, 0)), newServer(t, nil)
			s := newSetup(t, failover.Config{}, nil, nobody(t), first.addr, second.addr)
			s.conn.Resend = func(string) bool { return want.repeat }
			s.conn.RetryCode = func(c codes.Code) bool {
				return c == codes.Aborted || c == codes.Internal || c == codes.ResourceExhausted
			}
			if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); (err == nil) != (want.second > 0) {
				t.Errorf("ended with %v", err)
			}
			first.wants(t, 1, 0)
			second.wants(t, want.second, 0)
		})
	}
}

// An endpoint that cannot be reached has received nothing, so the call may always go to another
// one.
func TestNothingWasSent(t *testing.T) {
	for _, wait := range []bool{false, true} {
		second := newServer(t, nil)
		c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}
		s := newSetup(t, c, nil, nobody(t), second.addr)
		if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.WaitForReady(wait)); err != nil {
			t.Errorf("wait for ready %v: %v", wait, err)
		}
		second.wants(t, 1, 0)
		s.Want(t, failure, success)
	}
}

func TestErrors(t *testing.T) {
	a := newServer(t, unavailable)
	s := newSetup(t, failover.Config{Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}, nil, a.addr)
	_, err := s.client.EmptyCall(resendable(t), &testpb.Empty{})
	var tried *retry.Error
	var e *failovergrpc.StatusError
	if !errors.As(err, &tried) || !errors.As(err, &e) || !errors.Is(err, retry.ErrBudgetExhausted) {
		t.Fatalf("without a budget: %#v", err)
	}
	if st := status.Convert(err); st.Code() != codes.Unavailable || st.Message() != "as told" || e.Endpoint != "a" ||
		e.Method != testpb.TestService_EmptyCall_FullMethodName || e.Timeout() || tried.Attempts != 1 {
		t.Errorf("without a budget: %v: %+v", st, e)
	}
	// The breaker refuses.
	c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 1}}
	s = newSetup(t, c, nil, a.addr)
	s.group.Report("a", errors.New("down"))
	ended := 0
	_, err = s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.OnFinish(func(error) { ended++ }))
	var open *breaker.OpenError
	if !errors.As(err, &open) || !errors.Is(err, breaker.ErrOpen) || !errors.As(err, &e) || e.Endpoint != "a" || ended != 1 {
		t.Fatalf("refused: %#v", err)
	}
	if st := status.Convert(err); st.Code() != codes.Unavailable || st.Message() != open.Error() {
		t.Errorf("refused: %v", st)
	}
	_, err = s.client.FullDuplexCall(bounded(t))
	if !errors.Is(err, breaker.ErrOpen) || status.Code(err) != codes.Unavailable {
		t.Errorf("a refused stream: %v", err)
	}
	// The group is closed.
	s.group.Close()
	if _, err = s.client.EmptyCall(bounded(t), &testpb.Empty{}); status.Code(err) != codes.Canceled || !errors.Is(err, failover.ErrClosed) {
		t.Errorf("closed: %v", err)
	}
}

// A caller that cancels while the loop waits for the next attempt gets CANCELLED.
func TestGivingUpBetweenAttempts(t *testing.T) {
	a := newServer(t, pushes(codes.Unavailable, "9000"))
	s := newSetup(t, failover.Config{}, nil, a.addr)
	ctx, cancel := context.WithCancel(failovergrpc.WithResend(t.Context()))
	go func() {
		a.await(t, 1, 0)
		cancel()
	}()
	_, err := s.client.EmptyCall(ctx, &testpb.Empty{})
	if status.Code(err) != codes.Canceled || !errors.Is(err, context.Canceled) {
		t.Errorf("ended with %v", err)
	}
}

// If the server asks for a long wait, the call ends at once. Both gRPC's trailer and Google's
// RetryInfo can ask for it.
func TestPushbackThatIsTooLong(t *testing.T) {
	inAnHour, _ := status.New(codes.ResourceExhausted, "as told").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Hour)})
	for name, act := range map[string]func(context.Context, int) error{
		"trailer": pushes(codes.ResourceExhausted, "3600000"),
		"details": func(context.Context, int) error { return inAnHour.Err() },
	} {
		a := newServer(t, act)
		s := newSetup(t, failover.Config{}, nil, a.addr)
		_, err := s.client.EmptyCall(failovergrpc.WithResend(context.Background()), &testpb.Empty{}) // which would hang
		var tried *retry.Error
		if status.Code(err) != codes.ResourceExhausted || status.Convert(err).Message() != "as told" || !errors.As(err, &tried) || tried.Stop == nil {
			t.Errorf("%s: ended with %v", name, err)
		}
		a.wants(t, 1, 0)
	}
}

func TestTheCallersAffairs(t *testing.T) {
	a := newServer(t, hold)
	s := newSetup(t, failover.Config{}, nil, a.addr)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		a.await(t, 1, 0)
		cancel()
	}()
	_, err := s.client.EmptyCall(failovergrpc.WithResend(ctx), &testpb.Empty{})
	var e *retry.Error
	if status.Code(err) != codes.Canceled || !errors.Is(err, context.Canceled) || !errors.As(err, &e) || e.Stop != nil {
		t.Errorf("a cancelled call: %v", err)
	}
	s.Want(t) // the breaker does not classify it
	ctx, cancel = context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err = s.client.EmptyCall(failovergrpc.WithResend(ctx), &testpb.Empty{})
	if status.Code(err) != codes.DeadlineExceeded || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a late call: %v", err)
	}
	a.wants(t, 2, 0)
}

// Header, trailer, peer and reply all come from the attempt whose result the call returns.
func TestWhatIsReturned(t *testing.T) {
	told := func(value string, code codes.Code) func(context.Context, int) error {
		return func(ctx context.Context, _ int) error {
			_ = grpc.SetHeader(ctx, metadata.Pairs("from", value))
			_ = grpc.SetTrailer(ctx, metadata.Pairs("from", value))
			return status.Error(code, "as told")
		}
	}
	a, b := newServer(t, told("a", codes.Unavailable)), newServer(t, told("b", codes.OK))
	for last, want := range map[*server]string{a: "a", b: "b"} {
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 2}}, nil, a.addr, last.addr)
		var header, trailer metadata.MD
		var from peer.Peer
		var ends []error
		got, err := s.client.UnaryCall(failovergrpc.WithResend(bounded(t)), &testpb.SimpleRequest{ResponseSize: 3}, grpc.Header(&header), grpc.Trailer(&trailer), grpc.Peer(&from),
			grpc.OnFinish(func(err error) { ends = append(ends, err) }))
		if !slices.Equal(trailer["from"], []string{want}) || from.Addr == nil || from.Addr.String() != last.addr {
			t.Errorf("%s: the trailer is %v, from %v", want, trailer, from)
		}
		if want == "b" && (err != nil || got.GetServerId() != b.addr || !slices.Equal(header["from"], []string{"b"})) {
			t.Errorf("got %v, %v, with header %v", got, err, header)
		}
		if len(ends) != 1 || ends[0] != err {
			t.Errorf("%s: OnFinish was told %v, of %v", want, ends, err)
		}
	}
	// If no stream was made they stay as they were, as with gRPC itself.
	s := newSetup(t, failover.Config{}, nil, nobody(t))
	header, trailer := metadata.Pairs("mine", "1"), metadata.Pairs("mine", "1")
	from := peer.Peer{Addr: &net.TCPAddr{}}
	_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.Header(&header), grpc.Trailer(&trailer), grpc.Peer(&from))
	if err == nil || header["mine"] == nil || trailer["mine"] == nil || from.Addr == nil {
		t.Errorf("%v, and the header is %v, the trailer %v, from %v", err, header, trailer, from)
	}
}

// TestNoConnection checks that an attempt that times out while gRPC is still connecting fails over
// without a token.
func TestNoConnection(t *testing.T) {
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	well := newServer(t, nil)
	s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, nil, silent.Addr().String(), well.addr)
	for _, timeout := range []time.Duration{100 * time.Millisecond, time.Second, 5 * time.Second} { // the second server is slow if the machine is busy
		if _, err = s.client.EmptyCall(retry.WithAttemptTimeout(bounded(t), timeout), &testpb.Empty{}); err == nil {
			return
		}
	}
	t.Error(err)
}

// TestStreamLimit times out an attempt while it waits for the server's limit of concurrent streams.
// The server is reachable, so the attempt counts. Later calls get another connection.
func TestStreamLimit(t *testing.T) {
	busy, well := newServer(t, nil, grpc.MaxConcurrentStreams(1)), newServer(t, nil)
	s := newSetup(t, failover.Config{
		Retry: retry.Policy{AttemptTimeout: 50 * time.Millisecond, MaxAttempts: 1},
	}, nil, busy.addr, well.addr)
	st, err := s.client.FullDuplexCall(retry.WithAttemptTimeout(bounded(t), 0))
	if err != nil {
		t.Fatal(err)
	}
	if err := st.Send(asks(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := st.Recv(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a call ended with %v", err)
	}
	busy.wants(t, 1, 1)
	well.wants(t, 0, 0)
	if _, err := s.client.EmptyCall(retry.WithAttemptTimeout(bounded(t), 0), &testpb.Empty{}); err != nil {
		t.Errorf("the next call ended with %v", err)
	}
	if err := st.CloseSend(); err != nil {
		t.Error(err)
	}
	if _, err := st.Recv(); err != io.EOF {
		t.Errorf("the first stream ended with %v", err)
	}
}
