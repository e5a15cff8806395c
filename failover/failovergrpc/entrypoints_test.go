package failovergrpc_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// delayingServer starts a server in memory that calls delay before each response. It returns the
// option that dials the server, which refuses connections before the time up.
func delayingServer(t *testing.T, up time.Time, delay func()) grpc.DialOption {
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.UnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		delay()
		return handle(ctx, in)
	}))
	testpb.RegisterTestServiceServer(server, emptyServer{})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		if time.Now().Before(up) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return listener.DialContext(ctx)
	})
}

// checkEachEntryPoint makes 20 unrepeatable calls a second for 30 s through each entry point, in
// virtual time, and checks how many fail. newDelay returns the delay of a new server.
func checkEachEntryPoint(t *testing.T, maxFailed int64, newDelay func() func()) {
	nettest.SkipUnderRace(t)
	const target = "passthrough:///a"
	type client interface {
		grpc.ClientConnInterface
		Close() error
	}
	for name, connect := range map[string]func(*failover.Group, grpc.DialOption) (client, error){
		"NewClient": func(g *failover.Group, dialer grpc.DialOption) (client, error) {
			return failovergrpc.NewClient(g, plaintext, dialer)
		},
		"DialOptions": func(g *failover.Group, dialer grpc.DialOption) (client, error) {
			return grpc.NewClient(target, append(failovergrpc.DialOptions(g), plaintext, dialer)...)
		},
		"DialOptions and WaitForReady": func(g *failover.Group, dialer grpc.DialOption) (client, error) {
			return grpc.NewClient(target, append(failovergrpc.DialOptions(g), plaintext, dialer, grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))...)
		},
		"interceptor": func(g *failover.Group, dialer grpc.DialOption) (client, error) {
			return grpc.NewClient(target, grpc.WithUnaryInterceptor(failovergrpc.UnaryClientInterceptor(g)), plaintext, dialer)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: target}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = g.Close() })
				conn, err := connect(g, delayingServer(t, time.Now(), newDelay()))
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = conn.Close() })

				var calls sync.WaitGroup
				var failed atomic.Int64
				for range 600 {
					time.Sleep(50 * time.Millisecond)
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
						defer cancel()
						if _, err := testpb.NewTestServiceClient(conn).EmptyCall(ctx, &testpb.Empty{}); err != nil {
							failed.Add(1)
						}
					})
				}
				if calls.Wait(); failed.Load() > maxFailed {
					t.Errorf("%d calls failed, want at most %d", failed.Load(), maxFailed)
				}
			})
		})
	}
}

// A call that cannot be repeated is lost if it is sent into a pause that outlasts its AttemptTimeout,
// so it must wait in the client.
func TestUnrepeatableCallsWaitOutAPause(t *testing.T) {
	checkEachEntryPoint(t, 3, func() func() {
		from := time.Now().Add(10 * time.Second)
		return func() {
			if time.Sleep(5 * time.Millisecond); time.Now().After(from) {
				time.Sleep(time.Until(from.Add(1900 * time.Millisecond)))
			}
		}
	})
}

// For the last 20 s the server can handle 200 of the 400 calls. Without a concurrency limit, its queue
// grows until nearly all of them time out.
func TestEachEntryPointLimitsConcurrency(t *testing.T) {
	checkEachEntryPoint(t, 220, func() func() {
		from, worker := time.Now().Add(10*time.Second), make(chan struct{}, 1)
		return func() {
			worker <- struct{}{}
			if time.Sleep(5 * time.Millisecond); time.Now().After(from) {
				time.Sleep(95 * time.Millisecond)
			}
			<-worker
		}
	})
}

// A call that waits alone may have only one probe left when the server returns, so that probe must
// use the connection that it dials.
func TestProbeUsesItsRedial(t *testing.T) {
	nettest.SkipUnderRace(t)
	for range 20 {
		virtualtime.Test(t, func(t *testing.T) {
			g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			dialer := delayingServer(t, time.Now().Add(9*time.Second), func() {})
			conn, err := grpc.NewClient("passthrough:///a", append(failovergrpc.DialOptions(g), plaintext, dialer)...)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			if _, err := testpb.NewTestServiceClient(conn).EmptyCall(t.Context(), &testpb.Empty{}); err != nil {
				t.Error(err)
			}
		})
	}
}
