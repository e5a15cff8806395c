package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

func TestStreamOpensElsewhere(t *testing.T) {
	second := newServer(t, nil)
	s := newSetup(t, failover.Config{}, nil, nobody(t), second.addr)
	for _, run := range []func(*testing.T, testpb.TestServiceClient, ...grpc.CallOption){clientStreaming, serverStreaming, pingPong, emptyStream} {
		run(t, s.client)
	}
	if calls, _ := second.seen(); calls != 4 {
		t.Errorf("%d streams arrived", calls)
	}
	s.conn.Close()
	seen := s.Seen()
	slices.Sort(seen) // streams are counted a moment after they have ended
	want := slices.Repeat([]breaker.Outcome{success, failure}, 4)
	slices.Sort(want)
	if !slices.Equal(seen, want) {
		t.Errorf("evidence is %v", seen)
	}
}

// TestStreamOpensNowhere uses two endpoints that are not listening. The second takes over the first
// attempt, which then does not count.
func TestStreamOpensNowhere(t *testing.T) {
	s := newSetup(t, failover.Config{}, nil, nobody(t), nobody(t))
	ended := 0
	_, err := s.client.FullDuplexCall(bounded(t), grpc.OnFinish(func(err error) {
		ended++
		wantCode(t, err, codes.Unavailable)
	}))
	var e *retry.Error
	if !errors.As(err, &e) || e.Attempts != 4 || ended != 1 {
		t.Errorf("ended %d times, with %v", ended, err)
	}
	wantCode(t, err, codes.Unavailable)
}

// An endpoint that accepts no connections delays a stream by the attempt timeout at most. The
// stream itself may last as long as it likes.
func TestAttemptTimeoutOfAStream(t *testing.T) {
	virtualtime.Test(t, attemptTimeoutOfAStream)
}

func attemptTimeoutOfAStream(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	second := network.server(t, nil)
	const timeout = time.Second
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: timeout}}
	s := network.setup(t, c, nil, network.unusedAddr(), second.addr)
	st, err := s.client.FullDuplexCall(bounded(t), grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	if err := st.Send(asks(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := st.Recv(); err != nil {
		t.Fatal(err)
	}
	<-time.After(timeout + timeout/10)
	_ = st.CloseSend()
	if _, err := st.Recv(); err != io.EOF {
		t.Errorf("ends with %v", err)
	}
	s.Want(t, failure, success)
}

// The breaker counts how long the application waited for the server, not how long the server waited
// for the application.
func TestTimeOfAStream(t *testing.T) {
	virtualtime.Test(t, timeOfAStream)
}

func timeOfAStream(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	const pause = 200 * time.Millisecond
	a := network.server(t, nil)
	service := upstream.NewService("svc")
	s := network.setup(t, failover.Config{Cluster: clustertest.Of(service)}, nil, a.addr)
	for _, run := range map[string]func(context.Context) error{
		"bidi": func(ctx context.Context) error {
			st, err := s.client.FullDuplexCall(ctx)
			if err != nil {
				return err
			}
			<-time.After(pause)
			_ = st.Send(asks(1))
			_, err = st.Recv()
			return err
		},
		"client streaming": func(ctx context.Context) error {
			st, err := s.client.StreamingInputCall(ctx)
			if err != nil {
				return err
			}
			_ = st.Send(&testpb.StreamingInputCallRequest{})
			<-time.After(pause)
			_, err = st.CloseAndRecv()
			return err
		},
		"late reader": func(ctx context.Context) error {
			st, err := s.client.StreamingOutputCall(ctx, asks(1))
			if err != nil {
				return err
			}
			<-time.After(pause)
			_, err = st.Recv()
			return err
		},
	} {
		ctx, cancel := context.WithCancel(bounded(t))
		if err := run(ctx); err != nil {
			t.Fatal(err)
		}
		cancel()
	}
	s.conn.Close()
	if got := service.Endpoint("a").Sample().Totals; got.OK != 3 || got.OKLatency > pause/2 {
		t.Errorf("%d successes took %v", got.OK, got.OKLatency)
	}
}

func TestStreamThatBreaksLater(t *testing.T) {
	a := newServer(t, nil)
	s := newSetup(t, failover.Config{}, nil, a.addr)
	st, err := s.client.FullDuplexCall(bounded(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, in := range []*testpb.StreamingOutputCallRequest{asks(1), {ResponseStatus: &testpb.EchoStatus{Code: int32(codes.Internal), Message: "broke"}}} {
		if err := st.Send(in); err != nil {
			t.Fatal(err)
		}
		_, err = st.Recv()
	}
	wantCode(t, err, codes.Internal)
	s.conn.Close()
	seen := s.Seen() // the opening of the stream is counted on another goroutine, and may come second
	if slices.Sort(seen); !slices.Equal(seen, []breaker.Outcome{success, failure}) {
		t.Errorf("evidence is %v, want a success and a failure", seen)
	}
}

// A stream that the caller ends does not count for or against the endpoint.
func TestStreamThatIsAbandoned(t *testing.T) {
	a := newServer(t, nil)
	s := newSetup(t, failover.Config{}, nil, a.addr)
	for _, answered := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 2)
		st, err := s.client.FullDuplexCall(ctx, grpc.OnFinish(func(err error) { ended <- err }))
		if err != nil {
			t.Fatal(err)
		}
		_ = st.Send(asks(1))
		if answered {
			if _, err := st.Recv(); err != nil {
				t.Fatal(err)
			}
		}
		cancel()
		wantCode(t, <-ended, codes.Canceled) // without a call of the stream
		if len(ended) > 0 {
			t.Error("it ended twice")
		}
	}
	s.conn.Close()
	s.Want(t, success)
}

// If the server rejects a repeatable stream before the application has sent anything, it is opened
// at another endpoint.
func TestStreamRejected(t *testing.T) {
	a := newServer(t, unavailable)
	b := newServer(t, func(ctx context.Context, _ int) error { return grpc.SendHeader(ctx, metadata.Pairs("from", "b")) })
	s := newSetup(t, failover.Config{}, nil, a.addr, b.addr)
	st, err := s.client.FullDuplexCall(resendable(t))
	if err != nil {
		t.Fatal(err)
	}
	if md, err := st.Header(); err != nil || len(md["from"]) != 1 {
		t.Errorf("the header is %v, %v", md, err)
	}
	_ = st.CloseSend()
	if _, err := st.Recv(); err != io.EOF {
		t.Errorf("ends with %v", err)
	}
	a.wants(t, 1, 0)
	s.conn.Close()
	s.Want(t, failure, success)
	// If no endpoint is left, RecvMsg returns the error.
	s = newSetup(t, failover.Config{}, nil, a.addr)
	if st, err = s.client.FullDuplexCall(resendable(t)); err != nil {
		t.Fatal(err)
	}
	if md, err := st.Header(); md != nil || err != nil {
		t.Errorf("the header is %v, %v", md, err)
	}
	if err := st.Send(asks(1)); err != io.EOF {
		t.Errorf("sending ends with %v", err)
	}
	_, err = st.Recv()
	wantCode(t, err, codes.Unavailable)
	a.wants(t, 4, 0)
}

// What the application does while a dead stream is being replaced applies to the new stream.
func TestStreamThatIsBeingReplaced(t *testing.T) {
	for name, do := range map[string]func(grpc.ClientStream) error{
		"close":   func(s grpc.ClientStream) error { return s.CloseSend() },
		"context": func(s grpc.ClientStream) error { _ = s.Context(); return s.CloseSend() },
		"send": func(s grpc.ClientStream) error {
			return errors.Join(s.SendMsg(&testpb.StreamingOutputCallRequest{}), s.CloseSend())
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := newServer(t, unavailable), newServer(t, nil)
			dead, hold := make(chan struct{}), make(chan struct{})
			c := failover.Config{}
			c.Hooks.Diverted = func(context.Context, string, string, string) {
				close(dead)
				<-hold
			}
			s := newSetup(t, c, nil, a.addr, b.addr)
			st, err := s.client.FullDuplexCall(resendable(t))
			if err != nil {
				t.Fatal(err)
			}
			received, done := make(chan error, 1), make(chan error, 1)
			go func() { received <- st.RecvMsg(&testpb.StreamingOutputCallResponse{}) }()
			<-dead
			go func() { done <- do(st) }()
			select {
			case err := <-done:
				t.Errorf("it went to the dead one: %v", err)
			case <-time.After(20 * time.Millisecond):
			}
			close(hold)
			if err := <-received; err != io.EOF {
				t.Errorf("the other one ends with %v", err)
			}
			if err := <-done; err != nil {
				t.Error(err)
			}
			if calls, _ := b.seen(); calls != 1 {
				t.Errorf("%d streams came to the other one", calls)
			}
		})
	}
}

func TestPanicOfAnInterceptor(t *testing.T) {
	a := newServer(t, nil)
	bad := grpc.WithStreamInterceptor(func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, grpc.Streamer, ...grpc.CallOption) (grpc.ClientStream, error) {
		panic("no such luck")
	})
	s := newSetup(t, failover.Config{}, []grpc.DialOption{bad}, a.addr)
	defer func() {
		if p, ok := recover().(string); !ok || !strings.Contains(p, "no such luck") || !strings.Contains(p, "TestPanicOfAnInterceptor") {
			t.Errorf("panics with %v", p)
		}
	}()
	_, _ = s.client.FullDuplexCall(bounded(t))
	t.Error("returns")
}

func TestOpenStreamDoesNotKeepItsRequest(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		network := newMemoryNetwork(t, nil)
		s := network.setup(t, failover.Config{}, nil, network.server(t, nil).addr)
		request := asks(1, 1)
		sent := weak.Make(request)
		st, err := s.client.StreamingOutputCall(failovergrpc.WithResend(bounded(t)), request)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := st.Recv(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		runtime.GC()
		if sent.Value() != nil {
			t.Error("the request is still in memory after the first response")
		}
		if _, err := st.Recv(); err != nil {
			t.Error(err)
		}
	})
}
