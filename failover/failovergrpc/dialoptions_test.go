package failovergrpc_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/outcometest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// memoryNetwork holds in-memory servers by name. It refuses connections to all other names.
type memoryNetwork struct {
	mu        sync.Mutex
	listeners map[string]*bufconn.Listener
	lastPort  int
	arrivals  []string // for each request, the server's name and the values of the metadata "via"
}

// newMemoryNetwork starts servers that handle the nth request on the network with act.
func newMemoryNetwork(t *testing.T, act func(context.Context, int) error, names ...string) *memoryNetwork {
	n := &memoryNetwork{listeners: map[string]*bufconn.Listener{}}
	for _, name := range names {
		s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			if err := stream.RecvMsg(new(testpb.Empty)); err != nil {
				return err
			}
			n.mu.Lock()
			via := metadata.ValueFromIncomingContext(stream.Context(), "via")
			n.arrivals = append(n.arrivals, strings.Join(append([]string{name}, via...), " "))
			count := len(n.arrivals)
			n.mu.Unlock()
			if err := act(stream.Context(), count); err != nil {
				return err
			}
			return stream.SendMsg(new(testpb.Empty))
		}))
		l := n.listen(name)
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
	}
	return n
}

// unusedAddr returns a new address, which refuses connections until something listens there.
func (n *memoryNetwork) unusedAddr() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastPort++
	return fmt.Sprintf("127.0.0.1:%d", n.lastPort)
}

func (n *memoryNetwork) listen(name string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[name] = bufconn.Listen(1 << 16)
	return n.listeners[name]
}

func (n *memoryNetwork) dial(ctx context.Context, name string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[name]
	n.mu.Unlock()
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	return l.DialContext(ctx)
}

func (n *memoryNetwork) dialer() grpc.DialOption { return grpc.WithContextDialer(n.dial) }

// server is like newServer, but listens on this network.
func (n *memoryNetwork) server(t *testing.T, act func(context.Context, int) error, opts ...grpc.ServerOption) *server {
	addr := n.unusedAddr()
	return startServer(t, n.listen(addr), addr, act, opts...)
}

// setup is like newSetup, but connects over this network. A dialer in opts takes precedence.
func (n *memoryNetwork) setup(t *testing.T, c failover.Config, opts []grpc.DialOption, addrs ...string) *setup {
	t.Helper()
	return newSetup(t, c, append([]grpc.DialOption{n.dialer()}, opts...), addrs...)
}

func (n *memoryNetwork) wantArrivals(t *testing.T, want ...string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(n.arrivals, want) {
		t.Errorf("requests arrived at %q, want %q", n.arrivals, want)
	}
}

// client stands for an SDK: it creates its own connection to the server a.
func (n *memoryNetwork) client(t *testing.T, opts ...grpc.DialOption) testpb.TestServiceClient {
	return single(t, nil, "passthrough:///a", append(opts, n.dialer())...)
}

func (n *memoryNetwork) conn(t *testing.T, g *failover.Group, opts ...grpc.DialOption) *failovergrpc.Conn {
	conn, err := failovergrpc.NewClient(g, append(opts, plaintext, n.dialer())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// memoryEndpoints returns endpoints for the named servers, in order of preference.
func memoryEndpoints(names ...string) (list []failover.Endpoint) {
	for i, name := range names {
		list = append(list, failover.Endpoint{Name: name, URL: "passthrough:///" + name, Priority: i})
	}
	return list
}

func memoryGroup(t *testing.T, c failover.Config, names ...string) *failover.Group {
	c.Endpoints = memoryEndpoints(names...)
	g := (&setup{Recorder: new(outcometest.Recorder)}).newGroup(t, c)
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// forEachShape runs a test in a bubble with a unary call and with a server-streaming call. Neither
// is marked as repeatable.
func forEachShape(t *testing.T, test func(t *testing.T, call shapedCall)) {
	for name, call := range map[string]shapedCall{
		"unary": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
			_, err := c.EmptyCall(ctx, new(testpb.Empty), opts...)
			return err
		},
		"stream": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
			stream, err := c.StreamingOutputCall(ctx, new(testpb.StreamingOutputCallRequest), opts...)
			for err == nil {
				_, err = stream.Recv()
			}
			if err == io.EOF {
				return nil
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) { virtualtime.Test(t, func(t *testing.T) { test(t, call) }) })
	}
}

// dialWithOptions returns a client whose calls go through a group with the given settings.
type dialWithOptions func(*testing.T, *memoryNetwork, *failover.Group, failovergrpc.Options) testpb.TestServiceClient

// forEachDialOptions runs a test with both kinds of dial options that have settings.
func forEachDialOptions(t *testing.T, test func(*testing.T, dialWithOptions)) {
	t.Run("Options", func(t *testing.T) {
		test(t, func(t *testing.T, n *memoryNetwork, g *failover.Group, o failovergrpc.Options) testpb.TestServiceClient {
			return n.client(t, o.DialOptions(g)...)
		})
	})
	t.Run("Conn", func(t *testing.T) {
		test(t, func(t *testing.T, n *memoryNetwork, g *failover.Group, o failovergrpc.Options) testpb.TestServiceClient {
			conn := n.conn(t, g)
			conn.Resend, conn.RetryCode, conn.Route = o.Resend, o.RetryCode, o.Route
			return n.client(t, conn.DialOptions()...)
		})
	})
}

func TestDialOptionsChooseWhatIsRetried(t *testing.T) {
	always := func(string) bool { return true }
	aborted := func(c codes.Code) bool { return c == codes.Aborted }
	for _, tc := range []struct {
		name    string
		options failovergrpc.Options
		code    codes.Code // of the first attempt
		retried bool
	}{
		{"a timeout by default", failovergrpc.Options{}, codes.DeadlineExceeded, false},
		{"a timeout with Resend", failovergrpc.Options{Resend: always}, codes.DeadlineExceeded, true},
		{"ABORTED with Resend", failovergrpc.Options{Resend: always}, codes.Aborted, false},
		{"ABORTED with RetryCode", failovergrpc.Options{RetryCode: aborted}, codes.Aborted, false},
		{"ABORTED with both", failovergrpc.Options{Resend: always, RetryCode: aborted}, codes.Aborted, true},
		{"a code that RetryCode omits", failovergrpc.Options{Resend: always, RetryCode: aborted}, codes.Unavailable, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			forEachDialOptions(t, func(t *testing.T, dial dialWithOptions) {
				forEachShape(t, func(t *testing.T, call shapedCall) {
					n := newMemoryNetwork(t, says(tc.code, 2), "a")
					err := call(t.Context(), dial(t, n, memoryGroup(t, failover.Config{}, "a"), tc.options))
					if tc.retried {
						wantCode(t, err, codes.OK)
						n.wantArrivals(t, "a", "a")
					} else {
						wantCode(t, err, tc.code)
						n.wantArrivals(t, "a")
					}
				})
			})
		})
	}
}

func TestDialOptionsRoute(t *testing.T) {
	forEachDialOptions(t, func(t *testing.T, dial dialWithOptions) {
		forEachShape(t, func(t *testing.T, call shapedCall) {
			n := newMemoryNetwork(t, says(codes.Internal, 0), "a")
			g := memoryGroup(t, failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 1}}, "a")
			client := dial(t, n, g, failovergrpc.Options{Route: func(string) string { return "reports" }})
			wantCode(t, call(t.Context(), client), codes.Internal)
			synctest.Wait()
			route, rest := g.Route("reports").Explain().Endpoints[0].State, g.Explain().Endpoints[0].State
			if route != breaker.Open || rest != breaker.Closed {
				t.Errorf("the breaker of the route is %v and that of the group is %v", route, rest)
			}
		})
	})
}

func TestInterceptorsAloneRetryUnavailableOnlyIfRepeatable(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		n, g := newMemoryNetwork(t, says(codes.Unavailable, 3), "a"), memoryGroup(t, failover.Config{}, "a")
		client := n.client(t, grpc.WithUnaryInterceptor(failovergrpc.UnaryClientInterceptor(g)), grpc.WithStreamInterceptor(failovergrpc.StreamClientInterceptor(g)))
		wantCode(t, call(t.Context(), client), codes.Unavailable)
		wantCode(t, call(failovergrpc.WithResend(t.Context()), client), codes.OK)
		n.wantArrivals(t, "a", "a", "a")
	})
}

func TestDialOptionsReportASecondEndpoint(t *testing.T) {
	for name, atStart := range map[string][]string{"at the start": {"a", "b"}, "after an update": {"a"}} {
		t.Run(name, func(t *testing.T) {
			forEachShape(t, func(t *testing.T, call shapedCall) {
				var log bytes.Buffer
				wantLines := func(want int) {
					t.Helper()
					synctest.Wait()
					if got := strings.Count(log.String(), "calls to svc cannot fail over"); got != want {
						t.Errorf("got %d lines, want %d:\n%s", got, want, &log)
					}
				}
				n := newMemoryNetwork(t, says(codes.OK, 0), "a", "b")
				g := memoryGroup(t, failover.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, atStart...)
				client := n.client(t, failovergrpc.DialOptions(g)...)
				wantLines(len(atStart) - 1)
				if err := g.Update(memoryEndpoints("a", "b")); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					wantCode(t, call(t.Context(), client), codes.OK)
					wantLines(1)
				}
			})
		})
	}
}

func TestRedirectedCallsFailOver(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		n := newMemoryNetwork(t, says(codes.OK, 0), "b") // The client's own target, a, is down.
		conn := n.conn(t, memoryGroup(t, failover.Config{}, "a", "b"))
		client := n.client(t, conn.DialOptions()...)
		wantCode(t, call(t.Context(), client), codes.OK)
		wantCode(t, call(t.Context(), client, grpc.WaitForReady(true)), codes.OK)
		n.wantArrivals(t, "b", "b")

		_ = conn.Close()
		wantCode(t, call(t.Context(), client), codes.Canceled)
	})
}

// tagging returns chained interceptors that add a tag to the metadata "via" and count their runs.
func tagging(tag string, runs map[string]int) []grpc.DialOption {
	add := func(ctx context.Context) context.Context {
		runs[tag]++
		return metadata.AppendToOutgoingContext(ctx, "via", tag)
	}
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return next(add(ctx), method, args, reply, cc, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			return next(add(ctx), desc, cc, method, opts...)
		}),
	}
}

// An SDK may chain its interceptors before or after the caller's options. None may be skipped.
func TestRedirectedCallsRunAllInterceptors(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		n, runs := newMemoryNetwork(t, says(codes.Unavailable, 2), "a", "b"), map[string]int{}
		conn := n.conn(t, memoryGroup(t, failover.Config{}, "a", "b"), tagging("conn", runs)...)
		_ = conn.DialOptions() // A second use must not run anything twice.
		client := n.client(t, slices.Concat(tagging("before", runs), conn.DialOptions(), tagging("after", runs))...)
		wantCode(t, call(failovergrpc.WithResend(t.Context()), client), codes.OK)
		if runs["before"] != 1 || runs["conn"] != 2 || runs["after"] != 2 {
			t.Errorf("the interceptors ran %v times for two attempts", runs)
		}
		wantCode(t, call(t.Context(), testpb.NewTestServiceClient(conn)), codes.OK)
		n.wantArrivals(t, "a before conn after", "b before conn after", "a conn")
	})
}

func TestRedirectedCallsKeepTheirCallOptions(t *testing.T) {
	forEachShape(t, func(t *testing.T, call shapedCall) {
		n := newMemoryNetwork(t, func(ctx context.Context, _ int) error {
			return grpc.SetTrailer(ctx, metadata.Pairs("served", "yes"))
		}, "a")
		conn := n.conn(t, memoryGroup(t, failover.Config{}, "a"))
		var trailer metadata.MD
		var finished []codes.Code
		onFinish := grpc.OnFinish(func(err error) { finished = append(finished, status.Code(err)) })
		client := n.client(t, append(conn.DialOptions(), grpc.WithDefaultCallOptions(onFinish))...)
		wantCode(t, call(t.Context(), client, grpc.Trailer(&trailer)), codes.OK)
		synctest.Wait()
		if len(trailer["served"]) != 1 || !slices.Equal(finished, []codes.Code{codes.OK}) {
			t.Errorf("the trailer is %v, and OnFinish got %v", trailer, finished)
		}
	})
}

func TestConnStaysConnectedAfterDialOptions(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		conn := newMemoryNetwork(t, says(codes.OK, 0), "a").conn(t, memoryGroup(t, failover.Config{}, "a"))
		conn.Connect()
		synctest.Wait()
		_ = conn.DialOptions()
		synctest.Wait()
		if state := conn.States()["a"]; state != connectivity.Ready {
			t.Errorf("the connection is %v", state)
		}
	})
}
