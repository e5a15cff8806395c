package failovergrpc_test

import (
	"context"
	"errors"
	"fmt"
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

func inBusyBubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		nettest.SkipUnderRace(t)
		virtualtime.Test(t, f)
	})
}

// TestCallWaitsForAServerThatStarts has a server start after 6.5 s. gRPC's own backoff would try to
// connect at about 5 s and 9 s.
func TestCallWaitsForAServerThatStarts(t *testing.T) {
	for _, way := range []string{"Conn", "DialOptions"} {
		inBusyBubble(t, way, func(t *testing.T) {
			l, srv, starts := bufconn.Listen(1<<16), grpc.NewServer(), time.Now().Add(6500*time.Millisecond)
			testpb.RegisterTestServiceServer(srv, rpcs{serve: takes(0)})
			go func() { _ = srv.Serve(l) }()
			defer srv.Stop()
			options := []grpc.DialOption{plaintext, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				if time.Now().Before(starts) {
					return nil, syscall.ECONNREFUSED
				}
				return l.DialContext(ctx)
			})}
			g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
			if err != nil {
				t.Fatal(err)
			}
			var conn interface {
				grpc.ClientConnInterface
				Close() error
			}
			if way == "Conn" {
				conn, err = failovergrpc.NewClient(g, options...)
			} else {
				conn, err = grpc.NewClient("passthrough:///a", append(options, failovergrpc.DialOptions(g)...)...)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			var all sync.WaitGroup
			for range 60 {
				all.Go(func() {
					_, err := testpb.NewTestServiceClient(conn).EmptyCall(t.Context(), new(testpb.Empty))
					if late := time.Since(starts); err != nil || late > 1500*time.Millisecond {
						t.Errorf("%v after the start of the server: %v", late, err)
					}
				})
				time.Sleep(100 * time.Millisecond)
			}
			all.Wait()
		})
	}
}

// TestChainWaitsOutAShortOutage has a gateway call orders, which needs payments for every other
// request.
func TestChainWaitsOutAShortOutage(t *testing.T) {
	for _, protocol := range []string{"HTTP", "gRPC"} {
		for _, fault := range []string{"fails", "hangs"} {
			inBusyBubble(t, protocol+" "+fault, func(t *testing.T) {
				from := time.Now().Add(10 * time.Second)
				down := func() bool { d := time.Since(from); return d >= 0 && d < 3*time.Second }
				name := func(service string) string { return fmt.Sprint(service, protocol, fault) }
				waiting := func(timeout time.Duration) failover.Config {
					return failover.Config{Retry: retry.Policy{AttemptTimeout: timeout}}
				}
				var requests, failed atomic.Int64
				payments := linkWith(t, protocol, name("payments"), waiting(400*time.Millisecond), func(ctx context.Context) error {
					if !down() {
						return takes(10 * time.Millisecond)(ctx)
					}
					if requests.Add(1); fault == "hangs" {
						return takes(time.Hour)(ctx)
					}
					return errors.New("down")
				})
				orders := linkWith(t, protocol, name("orders"), waiting(time.Second), func(ctx context.Context) error {
					if pathOf(ctx) == "pay" {
						return payments(failovergrpc.WithResend(ctx))
					}
					return takes(5 * time.Millisecond)(ctx)
				})
				var all sync.WaitGroup
				for i := range 400 {
					all.Go(func() {
						ctx, cancel := context.WithTimeout(failovergrpc.WithResend(t.Context()), 10*time.Second)
						defer cancel()
						path := []string{"pay", "stock"}[i%2]
						if err := orders(withPath(ctx, path)); err != nil && path == "stock" {
							t.Errorf("a call that does not need payments: %v", err)
						} else if err != nil {
							failed.Add(1)
						}
					})
					time.Sleep(50 * time.Millisecond)
				}
				if all.Wait(); failed.Load() > 3 || requests.Load() > 55 {
					t.Errorf("%d of 30 affected calls fail, and payments gets %d requests", failed.Load(), requests.Load())
				}
			})
		}
	}
}
