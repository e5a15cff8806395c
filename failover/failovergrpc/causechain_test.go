package failovergrpc_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// serves is a service's request handler.
type serves func(ctx context.Context) error

// link starts an in-memory service with a protocol, and returns the function by which the upstream
// tier calls it.
func link(t *testing.T, protocol, service string, timeout time.Duration, serve serves) serves {
	return linkWith(t, protocol, service, failover.Config{Retry: retry.Policy{AttemptTimeout: timeout, MaxAttempts: 2}}, serve)
}

// withPath returns a context whose calls through a link send a path, which pathOf returns at the
// server.
func withPath(ctx context.Context, path string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "path", path)
}

func pathOf(ctx context.Context) string {
	return strings.Join(metadata.ValueFromIncomingContext(ctx, "path"), "")
}

// linkWith is link with a configuration, whose endpoints it sets.
func linkWith(t *testing.T, protocol, service string, c failover.Config, serve serves) serves {
	l := bufconn.Listen(1 << 16)
	dial := func(ctx context.Context) (net.Conn, error) { return l.DialContext(ctx) }
	c.Endpoints = []failover.Endpoint{{URL: "http://" + service, Internal: true}}
	if protocol == "gRPC" {
		c.Endpoints[0].URL = "passthrough:///a"
	}
	g, err := failover.New(service, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	if protocol == "gRPC" {
		s := grpc.NewServer(
			grpc.ChainUnaryInterceptor(retrygrpc.InternalUnaryServerInterceptor),
			grpc.ChainStreamInterceptor(retrygrpc.InternalStreamServerInterceptor),
		)
		testpb.RegisterTestServiceServer(s, rpcs{serve: serve})
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		conn, err := failovergrpc.NewClient(g, plaintext, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		client := testpb.NewTestServiceClient(conn)
		return func(ctx context.Context) error {
			var trailer metadata.MD
			_, err := client.EmptyCall(ctx, new(testpb.Empty), grpc.Trailer(&trailer))
			if trailer[retrygrpc.Because] != nil {
				t.Errorf("the caller sees the trailer %v", trailer)
			}
			return err
		}
	}
	s := &http.Server{Handler: retryhttp.Internal(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if serve(metadata.NewIncomingContext(r.Context(), metadata.Pairs("path", r.URL.Path[1:]))) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))}
	go func() { _ = s.Serve(nettest.PipeDeadlines(l)) }()
	t.Cleanup(func() { _ = s.Close() })
	base := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	t.Cleanup(base.CloseIdleConnections)
	client := &http.Client{Transport: failoverhttp.NewTransport(g, base).AllHosts()}
	return func(ctx context.Context) error {
		md, _ := metadata.FromOutgoingContext(ctx)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://any/"+strings.Join(md["path"], ""), nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if v := resp.Header.Values(retryhttp.Because); v != nil {
			t.Errorf("the caller sees the header %q", v)
		}
		if _, err = io.Copy(io.Discard, resp.Body); err == nil && resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
		return err
	}
}

type rpcs struct {
	testpb.UnimplementedTestServiceServer
	serve serves
}

func (r rpcs) EmptyCall(ctx context.Context, _ *testpb.Empty) (*testpb.Empty, error) {
	if err := r.serve(ctx); err != nil {
		return nil, status.Error(codes.Unavailable, "cannot serve this")
	}
	return new(testpb.Empty), nil
}

func (r rpcs) StreamingOutputCall(_ *testpb.StreamingOutputCallRequest, s grpc.ServerStreamingServer[testpb.StreamingOutputCallResponse]) error {
	_, err := r.EmptyCall(s.Context(), nil)
	return err
}

// TestCauseChainOfAStream checks that the error of a stream names the failed service, and its
// trailer does not.
func TestCauseChainOfAStream(t *testing.T) {
	for _, internal := range []bool{true, false} {
		l := bufconn.Listen(1 << 16)
		s := grpc.NewServer(grpc.ChainStreamInterceptor(retrygrpc.InternalStreamServerInterceptor))
		testpb.RegisterTestServiceServer(s, rpcs{serve: func(ctx context.Context) error {
			b := breaker.New("ledger", breaker.Config{})
			defer b.Close()
			return b.Do(ctx, func(context.Context) error { return errors.New("down") })
		}})
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		c := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a", Internal: internal}}},
			[]grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })})
		st, err := c.client.StreamingOutputCall(bounded(t), asks(1))
		if err == nil {
			_, err = st.Recv()
		}
		var e *retry.Error
		if says := strings.Contains(fmt.Sprint(err), "its call to ledger failed"); says != internal || errors.As(err, &e) && slices.Equal(e.Because(), []string{"ledger"}) != internal {
			t.Errorf("internal %v: %v", internal, err)
		}
		if st != nil && st.Trailer()[retrygrpc.Because] != nil {
			t.Errorf("the caller sees the trailer %v", st.Trailer())
		}
	}
}

// takes serves requests with the given latency, unless the client gives up first.
func takes(d time.Duration) serves {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TestCauseChain breaks each tier of a chain in turn, and checks that errors at the top name the
// failed service or none, but never a healthy one.
func TestCauseChain(t *testing.T) {
	testenv.ParallelCPUBound(t)
	const second = time.Second
	errBug := errors.New("a bug")
	named := regexp.MustCompile(`(payments|stock|ledger)-\d+`)
	run := 0 // so that no service is known from another run
	for row, tc := range []struct {
		fault    string
		timeouts [3]time.Duration // of the gateway, orders and payments
		payments serves
		stock    serves
		ledger   serves
		own      func(n int) error
		slow     time.Duration // processing time of orders itself
		want     string        // the service that may be named; "" for none
		mostly   bool          // by nearly all errors
		rounded  bool          // the result depends on how each protocol rounds a timeout
	}{
		{fault: "refuse", payments: func(context.Context) error { return errBug }, want: "payments", mostly: true},
		{fault: "hang", payments: takes(time.Hour), want: "payments", mostly: true},
		{fault: "hang for all timeouts alike", timeouts: [3]time.Duration{second, second, second}, payments: takes(time.Hour), want: "payments", mostly: true},
		{fault: "slow", payments: takes(3 * second), want: "payments", mostly: true},
		{fault: "the one below hangs", ledger: takes(time.Hour), want: "payments ledger", mostly: true},
		{fault: "the one below refuses", ledger: func(context.Context) error { return errBug }, want: "payments ledger", mostly: true},
		{fault: "its own bug", own: func(n int) error { return []error{nil, errBug}[n%2] }},
		{fault: "its own slowness", slow: 2 * second},
		{fault: "a service that it can do without", stock: func(context.Context) error { return errBug }},
		{fault: "the same and its own bug", stock: func(context.Context) error { return errBug }, own: func(n int) error { return []error{nil, nil, errBug}[n%3] }, want: "stock"},
		{fault: "an impatient gateway", timeouts: [3]time.Duration{4 * time.Millisecond, second / 2, second / 4}, rounded: true},
	} {
		for column, p := range [][3]string{{"HTTP", "HTTP", "HTTP"}, {"gRPC", "gRPC", "gRPC"}, {"HTTP", "gRPC", "HTTP"}, {"gRPC", "HTTP", "gRPC"}} {
			run++
			t.Run(tc.fault+" over "+strings.Join(p[:], ", "), func(t *testing.T) {
				testenv.Sample(t, tc.rounded || column == row%4) // each fault once, and the protocols in turn
				virtualtime.Test(t, func(t *testing.T) {
					var broken atomic.Bool
					var n atomic.Int64
					or := func(fault serves, usually serves) serves {
						return func(ctx context.Context) error {
							if broken.Load() && fault != nil {
								return fault(ctx)
							}
							return usually(ctx)
						}
					}
					if tc.timeouts[0] == 0 {
						tc.timeouts = [3]time.Duration{second, second * 2 / 5, second / 6}
					}
					quick := takes(2 * time.Millisecond)
					ledger := link(t, p[2], fmt.Sprint("ledger-", run), tc.timeouts[2], or(tc.ledger, quick))
					payments := link(t, p[1], fmt.Sprint("payments-", run), tc.timeouts[1], or(tc.payments, func(ctx context.Context) error {
						if err := quick(ctx); err != nil {
							return err
						}
						return ledger(ctx)
					}))
					stock := link(t, p[1], fmt.Sprint("stock-", run), tc.timeouts[1], or(tc.stock, quick))
					orders := link(t, p[0], "orders", tc.timeouts[0], func(ctx context.Context) error {
						_ = stock(ctx)
						if err := payments(ctx); err != nil {
							return err
						}
						if broken.Load() && tc.slow > 0 {
							if err := takes(tc.slow)(ctx); err != nil {
								return err
							}
						}
						if broken.Load() && tc.own != nil {
							return tc.own(int(n.Add(1)))
						}
						return nil
					})
					failed, told := 0, 0
					for i := range 120 {
						broken.Store(i >= 40)
						err := orders(t.Context())
						time.Sleep(50 * time.Millisecond)
						if err == nil {
							continue
						}
						if i < 40 && tc.fault != "an impatient gateway" {
							t.Fatalf("all is well, and a call fails: %v", err)
						}
						failed++
						if strings.Contains(err.Error(), "its call to") {
							told++
						}
						_, says, _ := strings.Cut(err.Error(), "its call to")
						for _, m := range named.FindAllStringSubmatch(says, -1) {
							if !strings.Contains(tc.want, m[1]) {
								t.Errorf("call %d names %s: %v", i, m[1], err)
							}
						}
						if failed == 1 || failed == 40 {
							t.Log(err)
						}
					}
					if t.Logf("%d of %d errors name a service", told, failed); tc.mostly && told < failed*8/10 {
						t.Error("too few")
					}
				})
			})
		}
	}
}

// TestDownstreamStreamBreaks checks that a server whose downstream stream breaks reports a
// downstream fault to its clients, and that a stream which ends with such a report does not count
// against the endpoint.
func TestDownstreamStreamBreaks(t *testing.T) {
	for _, tc := range []struct {
		name    string
		trailer metadata.MD
		want    string
		fails   uint64
	}{
		{"by its own fault", nil, "svc", 1},
		{"by that of a service below", metadata.Pairs("murmuration-fault", "below", retrygrpc.Because, "ledger"), "svc ledger", 0},
	} {
		a := newServer(t, func(ctx context.Context, _ int) error { return grpc.SetTrailer(ctx, tc.trailer) })
		service := upstream.NewService("svc")
		s := newSetup(t, failover.Config{
			Cluster:   clustertest.Of(service),
			Endpoints: []failover.Endpoint{{Name: "a", URL: a.addr, Internal: true}},
		}, nil)
		ctx := retry.WithPrevious(bounded(t), 0) // that of a request which is being served
		st, err := s.client.FullDuplexCall(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, in := range []*testpb.StreamingOutputCallRequest{asks(1), {ResponseStatus: &testpb.EchoStatus{Code: int32(codes.Internal)}}} {
			if err := st.Send(in); err != nil {
				t.Fatal(err)
			}
			_, err = st.Recv()
		}
		wantCode(t, err, codes.Internal)
		if below, word := middleware.End(ctx, true); !below || word != tc.want {
			t.Errorf("%s: the server says %v, %q, want %q", tc.name, below, word, tc.want)
		}
		s.conn.Close()
		if got := service.Endpoint("a").Sample().Totals; got.FailFast+got.FailSlow != tc.fails {
			t.Errorf("%s: it counts as %+v", tc.name, got)
		}
	}
}

// TestDownstreamStreamStalls checks the same for a stream that stalls until the request's deadline,
// but without a name. If the server is doing something else at that moment, the fault is its own.
func TestDownstreamStreamStalls(t *testing.T) {
	for _, busy := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			s := inMemory(t, failover.Config{})
			ctx, cancel := context.WithTimeout(retry.WithPrevious(t.Context(), 0), time.Second)
			defer cancel()
			stalls := asks(1)
			stalls.ResponseParameters[0].IntervalUs = -1
			st, err := s.client.StreamingOutputCall(ctx, stalls)
			if err == nil {
				_, err = st.Recv()
			}
			if err != nil {
				t.Fatal(err)
			}
			if busy {
				time.Sleep(2 * time.Second)
			}
			_, err = st.Recv()
			wantCode(t, err, codes.DeadlineExceeded)
			if below, word := middleware.End(ctx, true); below == busy || word == "svc" {
				t.Errorf("busy %v: the server says %v, %q", busy, below, word)
			}
		})
	}
}

// TestStreamThatBreaksAtOnce breaks a stream before another goroutine has counted its first
// response as a success. The inbound request must still record the failure last.
func TestStreamThatBreaksAtOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := failover.Config{}
		c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { time.Sleep(time.Second) }
		s := inMemory(t, c)
		ctx := retry.WithPrevious(t.Context(), 0)
		st, err := s.client.FullDuplexCall(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, in := range []*testpb.StreamingOutputCallRequest{asks(1), {ResponseStatus: &testpb.EchoStatus{Code: int32(codes.Internal)}}} {
			if err := st.Send(in); err != nil {
				t.Fatal(err)
			}
			_, err = st.Recv()
		}
		wantCode(t, err, codes.Internal)
		time.Sleep(2 * time.Second) // the server has other work too
		if below, word := middleware.End(ctx, true); !below || word != "svc" {
			t.Errorf("the server says %v, %q", below, word)
		}
	})
}

// inMemory is a setup with a server that is reached without sockets, for tests in a bubble of
// synctest.
func inMemory(t *testing.T, c failover.Config) *setup {
	l := bufconn.Listen(1 << 16)
	srv := grpc.NewServer()
	testpb.RegisterTestServiceServer(srv, &server{changed: make(chan struct{})})
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(srv.Stop)
	c.Endpoints = []failover.Endpoint{{URL: "passthrough:///a"}}
	return newSetup(t, c, []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })})
}
