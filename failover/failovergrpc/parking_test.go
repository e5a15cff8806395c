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
	"google.golang.org/grpc/connectivity"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// refusedFleet has replicas whose server, which is in memory, refuses connections until up is set.
type refusedFleet struct {
	conns []*failovergrpc.Conn
	up    atomic.Bool
	dials atomic.Int64
}

type emptyServer struct {
	testpb.UnimplementedTestServiceServer
}

func (emptyServer) EmptyCall(_ context.Context, in *testpb.Empty) (*testpb.Empty, error) {
	return in, nil
}

// inRefusedFleet runs a test in virtual time. Calls take the route, unless it is empty.
func inRefusedFleet(t *testing.T, n int, route string, test func(testing.TB, *refusedFleet)) {
	live.InFleet(t, n, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		f, listener, server := new(refusedFleet), bufconn.Listen(1<<16), grpc.NewServer()
		testpb.RegisterTestServiceServer(server, emptyServer{})
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			if f.dials.Add(1); !f.up.Load() {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return listener.DialContext(ctx)
		})
		for _, m := range members {
			g, err := failover.New("svc", failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "a", URL: "passthrough:///a"}}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			conn, err := failovergrpc.NewClient(g, plaintext, dialer)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			conn.Route = func(string) string { return route }
			f.conns = append(f.conns, conn)
		}
		test(t, f)
	})
}

// load makes a total of 60 calls per second for d, each with a deadline of 1 s, and returns how
// many failed.
func (f *refusedFleet) load(d time.Duration) int64 {
	var calls sync.WaitGroup
	var failed atomic.Int64
	for i := range int(60 * d.Seconds()) {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if _, err := testpb.NewTestServiceClient(f.conns[i%len(f.conns)]).EmptyCall(ctx, &testpb.Empty{}); err != nil {
				failed.Add(1)
			}
		})
		time.Sleep(time.Second / 60)
	}
	calls.Wait()
	return failed.Load()
}

func (f *refusedFleet) wantStates(t testing.TB, want connectivity.State) {
	t.Helper()
	for i, c := range f.conns {
		if got := c.States()["a"]; got != want {
			t.Errorf("the connection of replica %d is %v, want %v", i, got, want)
		}
	}
}

func TestOnlyProbesDialDuringSharedOutage(t *testing.T) {
	testenv.ThoroughOnly(t)
	for name, route := range map[string]string{"group": "", "route": "reports"} {
		t.Run(name, func(t *testing.T) {
			inRefusedFleet(t, 12, route, func(t testing.TB, f *refusedFleet) {
				f.load(5 * time.Second)
				f.dials.Store(0)
				f.load(30 * time.Second)
				if rate := float64(f.dials.Load()) / 30; rate < 1 || rate > 4 {
					t.Errorf("the fleet dials %.1f times a second, want 1 to 4", rate)
				}
				f.wantStates(t, connectivity.TransientFailure)

				f.up.Store(true)
				f.load(2 * time.Second)
				if failed := f.load(2 * time.Second); failed > 0 {
					t.Errorf("%d calls failed after the recovery", failed)
				}
			})
		})
	}
}

// A replica whose readiness check reads States gets no requests, and so makes no calls, until it
// has reconnected.
func TestParkedConnectionsReturnWithoutCalls(t *testing.T) {
	inRefusedFleet(t, 4, "", func(t testing.TB, f *refusedFleet) {
		f.load(5 * time.Second)
		f.up.Store(true)
		back := time.Now()
		for _, c := range f.conns {
			clustertest.Poll(t, "a connection", func() bool { return c.States()["a"] == connectivity.Ready })
		}
		t.Logf("all replicas have reconnected after %v", time.Since(back))
		if took := time.Since(back); took > 15*time.Second {
			t.Errorf("the replicas reconnect after %v", took)
		}
	})
}

func TestWaitForReadyOutlastsSharedOutage(t *testing.T) {
	inRefusedFleet(t, 4, "", func(t testing.TB, f *refusedFleet) {
		ended := make(chan error)
		go func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := testpb.NewTestServiceClient(f.conns[0]).EmptyCall(ctx, &testpb.Empty{}, grpc.WaitForReady(true))
			ended <- err
		}()
		f.load(5 * time.Second)
		f.up.Store(true)
		if err := <-ended; err != nil {
			t.Errorf("the call ended with %v", err)
		}
	})
}
