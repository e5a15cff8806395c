package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/outcometest"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestProxyResponseCountsAsUnavailable checks that a load balancer's plain HTTP response is treated
// like the server's UNAVAILABLE.
func TestProxyResponseCountsAsUnavailable(t *testing.T) {
	for _, code := range []int{429, 502, 503, 504} {
		p := new(http.Protocols)
		p.SetUnencryptedHTTP2(true)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		balancer := &http.Server{Protocols: p, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) })}
		go func() { _ = balancer.Serve(l) }()
		t.Cleanup(func() { _ = balancer.Close() })
		s := newSetup(t, failover.Config{}, nil, l.Addr().String(), newServer(t, nil).addr)
		if _, err := s.client.EmptyCall(resendable(t), &testpb.Empty{}); err != nil {
			t.Errorf("HTTP %d: %v", code, err)
		}
	}
}

// TestClosedPortCostsNothing checks that calls succeed without a retry budget although two of three
// replicas are gone.
func TestClosedPortCostsNothing(t *testing.T) {
	s := newSetup(t, failover.Config{Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}, nil, nobody(t), nobody(t), newServer(t, nil).addr)
	for range 20 {
		if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRefusedStream checks that a call that a server has refused unprocessed fails over at once and
// without a token, whatever its method.
func TestRefusedStream(t *testing.T) {
	var refused atomic.Int64
	full := newRaw(t, func(_ net.Listener, c net.Conn) { testserver.ServeRefusing(c, func() { refused.Add(1) }) })
	c := failover.Config{Retry: retry.Policy{MaxAttempts: 1}, Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}
	s := newSetup(t, c, nil, full, newServer(t, nil).addr)
	if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
		t.Error(err)
	}
	if n := refused.Load(); n == 0 || n > 2 { // gRPC itself asks a second time
		t.Errorf("%d calls were refused", n)
	}
}

// TestEndedBeforeTheRequest has a server end a call before the request is written. gRPC then
// returns io.EOF instead of the server's status, which another attempt gets.
func TestEndedBeforeTheRequest(t *testing.T) {
	early := func(addr string, ends func(n int64) bool) []grpc.DialOption {
		var calls atomic.Int64
		return []grpc.DialOption{grpc.WithUnaryInterceptor(func(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if !strings.HasSuffix(cc.Target(), addr) || !ends(calls.Add(1)) {
				return next(ctx, method, args, reply, cc, opts...)
			}
			_ = next(ctx, method, args, reply, cc, append(opts, grpc.ForceCodec(mute{}))...)
			return io.EOF
		})}
	}
	a := newServer(t, func(context.Context, int) error { return status.Error(codes.PermissionDenied, "heard") })
	once := early(a.addr, func(n int64) bool { return n == 1 })
	_, err := newSetup(t, failover.Config{}, once, a.addr).client.EmptyCall(bounded(t), &testpb.Empty{})
	if wantCode(t, err, codes.PermissionDenied); status.Convert(err).Message() != "heard" {
		t.Error(err)
	}

	always := early(a.addr, func(int64) bool { return true })
	c := failover.Config{Retry: retry.Policy{MaxAttempts: 1}, Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}}
	if _, err := newSetup(t, c, always, a.addr, newServer(t, nil).addr).client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
		t.Errorf("with another endpoint: %v", err)
	}
	_, err = newSetup(t, c, always, a.addr).client.EmptyCall(bounded(t), &testpb.Empty{})
	if wantCode(t, err, codes.Unavailable); errors.Is(err, io.EOF) {
		t.Error(err)
	}
}

// mute writes no message, so that gRPC begins a call but sends nothing of the request.
type mute struct{}

func (mute) Marshal(any) ([]byte, error) { return nil, errors.New("mute") }
func (mute) Unmarshal([]byte, any) error { return errors.New("mute") }
func (mute) Name() string                { return "proto" }

// TestResourceExhaustedIsNeutral checks that RESOURCE_EXHAUSTED opens no breaker.
func TestResourceExhaustedIsNeutral(t *testing.T) {
	a := newServer(t, func(_ context.Context, n int) error {
		if n <= 30 {
			return status.Error(codes.ResourceExhausted, "over quota")
		}
		return nil
	})
	s := newSetup(t, failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 3}}, nil, a.addr)
	for range 30 {
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
		wantCode(t, err, codes.ResourceExhausted)
	}
	if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
		t.Error(err)
	}
}

// relay forwards connections to a server, and can make them unresponsive.
type relay struct {
	addr       string
	made, dead atomic.Int64 // number of connections so far, and how many of the oldest are unresponsive
}

func newRelay(t *testing.T, network *memoryNetwork, to string) *relay {
	r := &relay{addr: network.unusedAddr()}
	l := network.listen(r.addr)
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	t.Cleanup(func() { _ = l.Close() })
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	all.Go(func() {
		for {
			here, err := l.Accept()
			if err != nil {
				return
			}
			there, err := network.dial(ctx, to)
			if err != nil {
				_ = here.Close()
				continue
			}
			n := r.made.Add(1)
			stop := context.AfterFunc(ctx, func() { _, _ = here.Close(), there.Close() })
			pass := func(to, from net.Conn) {
				defer stop()
				_, _ = io.Copy(writer(func(b []byte) (int, error) {
					if n <= r.dead.Load() {
						return len(b), nil
					}
					return to.Write(b)
				}), from)
				_, _ = here.Close(), there.Close()
			}
			all.Go(func() { pass(there, here) })
			all.Go(func() { pass(here, there) })
		}
	})
	return r
}

type writer func([]byte) (int, error)

func (w writer) Write(b []byte) (int, error) { return w(b) }

// TestDeadConnection checks that an unresponsive connection costs a single attempt if there is an
// attempt timeout, and otherwise a few calls.
func TestDeadConnection(t *testing.T) {
	for name, tc := range map[string]struct {
		timeout time.Duration // of an attempt
		call    time.Duration // the caller timeout
		lost    int           // maximum number of failed calls
	}{"with an attempt timeout": {200 * time.Millisecond, 3 * time.Second, 1}, "without": {0, 400 * time.Millisecond, 3}} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				network := newMemoryNetwork(t, nil)
				r := newRelay(t, network, network.server(t, nil).addr)
				s := network.setup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: tc.timeout}}, nil, r.addr)
				call := func() error {
					ctx, cancel := context.WithTimeout(t.Context(), tc.call)
					defer cancel()
					_, err := s.client.EmptyCall(ctx, &testpb.Empty{})
					return err
				}
				if err := call(); err != nil {
					t.Fatal(err)
				}
				r.dead.Store(r.made.Load())
				lost := 0
				for call() != nil {
					if lost++; lost > tc.lost {
						t.Fatalf("%d calls are lost on a dead connection", lost)
					}
				}
				if n := r.made.Load(); n != 2 {
					t.Errorf("%d connections were made", n)
				}
			})
		})
	}
}

// TestWaitForReady checks that a call with WaitForReady may wait for longer than the attempt
// timeout without counting against its endpoints, and fails over if another endpoint is reachable.
func TestWaitForReady(t *testing.T) {
	virtualtime.Test(t, waitForReady)
}

func waitForReady(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: 200 * time.Millisecond}, Breaker: breaker.Config{ConsecutiveFailures: 15}}
	byDefault := grpc.WithDefaultCallOptions(grpc.WaitForReady(true))
	byConfig := grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "waitForReady": true}]}`)
	var all sync.WaitGroup
	for name, tc := range map[string]struct {
		dial []grpc.DialOption
		call []grpc.CallOption
	}{
		"by the call":           {call: []grpc.CallOption{grpc.WaitForReady(true)}},
		"by default":            {dial: []grpc.DialOption{byDefault}},
		"by the service config": {dial: []grpc.DialOption{byConfig}},
	} {
		s, alone := network.setup(t, c, tc.dial, network.unusedAddr()), &setup{Recorder: new(outcometest.Recorder)}
		only := c
		only.Endpoints = []failover.Endpoint{{Name: "a"}}
		alone.group = alone.newGroup(t, only)
		alone.client = network.client(t, append(tc.dial, failovergrpc.DialOptions(alone.group)...)...)
		several := network.setup(t, c, tc.dial, network.unusedAddr(), network.unusedAddr(), network.unusedAddr())
		for _, s := range []*setup{s, alone, several} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				var calls sync.WaitGroup
				for n := range 10 {
					calls.Go(func() {
						var err error
						if n%2 == 0 {
							_, err = s.client.EmptyCall(ctx, &testpb.Empty{}, tc.call...)
						} else {
							_, err = s.client.FullDuplexCall(ctx, tc.call...)
						}
						if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
							t.Errorf("%s: ended early by %v", name, err)
						}
					})
				}
				calls.Wait()
				if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
					t.Errorf("%s: who waited has left the breaker %v", name, st)
				}
			})
		}
	}
	all.Wait()
	c.Retry.AttemptTimeout = 100 * time.Millisecond
	s := network.setup(t, c, nil, network.unusedAddr(), network.server(t, nil).addr)
	if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.WaitForReady(true)); err != nil {
		t.Error(err)
	}
}

// TestSeveralReadyAtLast checks that calls and streams wait for any of several endpoints that are
// all unreachable at first.
func TestSeveralReadyAtLast(t *testing.T) {
	virtualtime.Test(t, severalReadyAtLast)
}

func severalReadyAtLast(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	ready := make(chan struct{})
	dial := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		select {
		case <-ready:
			return network.dial(ctx, addr)
		default:
			return nil, errors.New("away")
		}
	})
	s := network.setup(t, failover.Config{}, []grpc.DialOption{dial},
		network.server(t, nil).addr, network.server(t, nil).addr, network.server(t, nil).addr)
	var calls sync.WaitGroup
	for n := range 10 {
		calls.Go(func() {
			var err error
			if n%2 == 0 {
				_, err = s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.WaitForReady(true))
			} else {
				_, err = s.client.FullDuplexCall(bounded(t), grpc.WaitForReady(true))
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	time.AfterFunc(500*time.Millisecond, func() { close(ready) })
	calls.Wait()
}

// TestReadyAtLast checks that a call and a stream that have waited for longer than the attempt
// timeout run normally, and that the stream may then be idle for longer than that too.
func TestReadyAtLast(t *testing.T) {
	virtualtime.Test(t, readyAtLast)
}

func readyAtLast(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	const timeout = 200 * time.Millisecond
	a, ready := network.server(t, nil), make(chan struct{})
	dial := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		<-ready
		return network.dial(ctx, addr)
	})
	s := network.setup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: timeout}}, []grpc.DialOption{dial}, a.addr)
	time.AfterFunc(2*timeout, func() { close(ready) })
	wait := grpc.WaitForReady(true)
	var all sync.WaitGroup
	all.Go(func() {
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, wait)
		wantCode(t, err, codes.OK)
	})
	all.Go(func() {
		st, err := s.client.FullDuplexCall(bounded(t), wait)
		if err != nil {
			t.Error(err)
			return
		}
		<-time.After(2 * timeout)
		if err := st.Send(asks(1)); err != nil {
			t.Error(err)
		}
		if _, err := st.Recv(); err != nil {
			t.Error(err)
		}
		_ = st.CloseSend()
		if _, err := st.Recv(); err != io.EOF {
			t.Error(err)
		}
	})
	all.Wait()
}

// TestServerStreamIsRefused has a server that is shutting down refuse a stream after receiving its
// request. A repeatable call is reopened at another endpoint until its headers arrive.
func TestServerStreamIsRefused(t *testing.T) {
	drains := newServer(t, func(context.Context, int) error { return status.Error(codes.Unavailable, "draining") })
	well := newServer(t, nil)
	s := newSetup(t, failover.Config{}, nil, drains.addr, well.addr)
	for _, repeated := range []bool{true, false} {
		ctx := bounded(t)
		if repeated {
			ctx = failovergrpc.WithResend(ctx)
		}
		st, err := s.client.StreamingOutputCall(ctx, asks(1, 2, 3))
		if err != nil {
			t.Fatal(err)
		}
		answers := 0
		for {
			if _, err = st.Recv(); err != nil {
				break
			}
			answers++
		}
		if repeated && (answers != 3 || err != io.EOF) || !repeated && (answers != 0 || status.Code(err) != codes.Unavailable) {
			t.Errorf("repeated %v: %d answers, then %v", repeated, answers, err)
		}
	}
}

// TestHeadersCommit checks that a server that has sent headers has accepted the call, whatever
// status follows.
func TestHeadersCommit(t *testing.T) {
	a := newServer(t, func(ctx context.Context, _ int) error {
		_ = grpc.SendHeader(ctx, nil)
		return status.Error(codes.Unavailable, "halfway")
	})
	b := newServer(t, nil)
	s := newSetup(t, failover.Config{}, nil, a.addr, b.addr)
	_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
	wantCode(t, err, codes.Unavailable)
	if _, err := s.client.EmptyCall(failovergrpc.WithResend(bounded(t)), &testpb.Empty{}); err != nil {
		t.Error(err)
	}
	b.wants(t, 1, 0)
}

// slowToken fetches an access token for each call. The first fetch never gets a response.
type slowToken struct{ attempts int }

func (s *slowToken) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := retry.Value(ctx, retry.Policy{AttemptTimeout: 10 * time.Millisecond}, func(ctx context.Context) (string, error) {
		if s.attempts++; s.attempts == 1 {
			<-ctx.Done()
		}
		return "Bearer x", ctx.Err()
	})
	return map[string]string{"authorization": token}, err
}

func (s *slowToken) RequireTransportSecurity() bool { return false }

// TestCallWithinACallThatWaits checks that a call's clock stops while it waits for a connection,
// but not the clocks of the calls made on its behalf.
func TestCallWithinACallThatWaits(t *testing.T) {
	a := newServer(t, nil)
	token := new(slowToken)
	s := newSetup(t, failover.Config{}, []grpc.DialOption{grpc.WithPerRPCCredentials(token)}, a.addr)
	_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}, grpc.WaitForReady(true))
	if wantCode(t, err, codes.OK); token.attempts != 2 {
		t.Errorf("the token took %d attempts, want 2", token.attempts)
	}
}

// noToken fails to get an access token for a call, with the error of the service that issues them.
type noToken struct{ err error }

func (n *noToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return nil, n.err
}

func (n *noToken) RequireTransportSecurity() bool { return false }

// TestNoCredentials checks that a call that is not sent for lack of an access token does not count
// against its endpoint, and that calls resume as soon as tokens are available.
func TestNoCredentials(t *testing.T) {
	a := newServer(t, nil)
	for _, code := range []codes.Code{codes.Unavailable, codes.DeadlineExceeded} {
		token := new(noToken)
		c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 3}}
		s, alone := newSetup(t, c, []grpc.DialOption{grpc.WithPerRPCCredentials(token)}, a.addr), &setup{Recorder: new(outcometest.Recorder)}
		c.Endpoints = []failover.Endpoint{{Name: "a"}}
		alone.group = alone.newGroup(t, c)
		cc, err := grpc.NewClient(a.addr, append(failovergrpc.DialOptions(alone.group), plaintext, grpc.WithPerRPCCredentials(token))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cc.Close() })
		alone.client = testpb.NewTestServiceClient(cc)
		emptyUnary(t, s.client)
		emptyUnary(t, alone.client)
		for cc.GetState() != connectivity.Ready || s.conn.States()["a"] != connectivity.Ready { // gRPC may report that only after the first call
			<-time.After(time.Millisecond)
		}
		token.err = status.Error(code, "no token")
		for _, s := range []*setup{s, alone} {
			for range 5 {
				_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
				wantCode(t, err, code)
			}
			if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
				t.Errorf("%v: the breaker is %v", code, st)
			}
		}
		token.err = nil
		emptyUnary(t, s.client)
		emptyUnary(t, alone.client)
	}
}
