package failovergrpc_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// The connection dies three times: in a new process, soon after that, and during an idle night.
func TestCallsLeaveADeadConnection(t *testing.T) {
	for _, tr := range deadConnTraffic {
		t.Run(fmt.Sprintf("every %v within %v", tr.interval, tr.deadline), func(t *testing.T) {
			forEachKindOfCall(t, func(t *testing.T, call timedCall, f *firewall) {
				tr.latency = 20 * time.Millisecond
				tr.wantNoFailure(t, call, 10*tr.interval)
				tr.wantRecovery(t, call, f)
				tr.wantRecovery(t, call, f)
				time.Sleep(8 * time.Hour)
				tr.wantRecovery(t, call, f)
				f.wantAtMost(t, 4)
			})
		})
	}
}

// Most callers allow less time than the server needs, and many of them time out between two
// responses.
func TestImpatientCallersKeepAHealthyConnection(t *testing.T) {
	for _, latency := range []time.Duration{50 * time.Millisecond, 2 * time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			forEachKindOfCall(t, func(t *testing.T, call timedCall, f *firewall) {
				patient := traffic{interval: 200 * time.Millisecond, deadline: time.Minute, latency: latency}
				impatient := traffic{interval: 20 * time.Millisecond, deadline: 10 * time.Millisecond, latency: latency}
				var background sync.WaitGroup
				background.Go(func() { patient.run(call, 10*time.Second) })
				time.Sleep(3 * time.Second)
				impatient.run(call, 3*time.Second)
				background.Wait()
				f.wantAtMost(t, 1)
			})
		})
	}
}

func TestSlowServerGetsFewConnectionsAndFinishesLongCalls(t *testing.T) {
	forEachKindOfCall(t, func(t *testing.T, call timedCall, f *firewall) {
		tr := traffic{interval: 50 * time.Millisecond, deadline: 100 * time.Millisecond, latency: 20 * time.Millisecond}
		tr.wantNoFailure(t, call, time.Second)
		long := traffic{interval: time.Second, deadline: time.Minute, latency: 30 * time.Second}
		var background sync.WaitGroup
		background.Go(func() { long.wantNoFailure(t, call, time.Second) })
		tr.latency = 300 * time.Millisecond
		tr.run(call, 20*time.Second)
		background.Wait()
		f.wantAtMost(t, 21) // one a second
	})
}

// A server hangs, so that its connection is replaced by one that never carries a response. Then its
// node dies, and a healthy server takes over the address.
func TestCallsLeaveAConnectionThatHasNeverResponded(t *testing.T) {
	forEachKindOfCall(t, func(t *testing.T, call timedCall, f *firewall) {
		healthy := traffic{interval: time.Second, deadline: 500 * time.Millisecond, latency: 20 * time.Millisecond}
		hanging := healthy
		hanging.latency = time.Hour
		healthy.wantNoFailure(t, call, 5*time.Second)
		hanging.run(call, 5*time.Second)
		healthy.wantRecovery(t, call, f)
	})
}

// forEachKindOfCall runs a test in virtual time, with a client of a server behind a firewall.
func forEachKindOfCall(t *testing.T, test func(*testing.T, timedCall, *firewall)) {
	kinds := map[string]func(ctx context.Context, conn *failovergrpc.Conn, method string) error{
		"unary": func(ctx context.Context, conn *failovergrpc.Conn, method string) error {
			return conn.Invoke(ctx, method, new(testpb.Empty), new(testpb.Empty))
		},
		"server stream": func(ctx context.Context, conn *failovergrpc.Conn, method string) error {
			s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
			if err != nil {
				return err
			}
			_ = s.SendMsg(new(testpb.Empty)) // RecvMsg returns the error.
			_ = s.CloseSend()
			return s.RecvMsg(new(testpb.Empty))
		},
		"stream that only receives": func(ctx context.Context, conn *failovergrpc.Conn, method string) error {
			s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
			if err != nil {
				return err
			}
			return s.RecvMsg(new(testpb.Empty))
		},
	}
	for name, send := range kinds {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				conn, f := connThroughFirewall(t)
				test(t, func(ctx context.Context, latency time.Duration) error { return send(ctx, conn, "/s/"+latency.String()) }, f)
			})
		})
	}
}

// connThroughFirewall returns a client of a server that needs the time that a method names, as in
// /s/20ms.
func connThroughFirewall(t *testing.T) (*failovergrpc.Conn, *firewall) {
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(s)
		latency, _ := time.ParseDuration(method[len("/s/"):])
		select {
		case <-time.After(latency):
			return s.SendMsg(new(testpb.Empty))
		case <-s.Context().Done():
			return s.Context().Err()
		}
	}))
	l := bufconn.Listen(1 << 16)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a.test:80"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	f := new(firewall)
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return f.pass(l.DialContext(ctx)) }
	keepIdle := grpc.WithIdleTimeout(0)
	conn, err := failovergrpc.NewClient(g, plaintext, grpc.WithContextDialer(dial), keepIdle)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn, f
}

// firewall stands between a client and a healthy server.
type firewall struct{ dials, forgotten atomic.Int64 }

// forget drops all that the client writes to its present connections. New connections work.
func (f *firewall) forget() { f.forgotten.Store(f.dials.Load()) }

func (f *firewall) pass(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &flow{Conn: c, firewall: f, number: f.dials.Add(1)}, nil
}

func (f *firewall) wantAtMost(t *testing.T, dials int64) {
	t.Helper()
	if n := f.dials.Load(); n > dials {
		t.Errorf("the client has made %d connections, want at most %d", n, dials)
	}
}

// flow is a connection through a firewall.
type flow struct {
	net.Conn
	firewall *firewall
	number   int64
}

// networkDelay lets a deadline expire at the client before it does at the server. Otherwise both
// timers would fire at once, and the server's reset would end some of the calls.
const networkDelay = time.Millisecond

func (c *flow) Write(p []byte) (int, error) {
	if c.number <= c.firewall.forgotten.Load() {
		return len(p), nil
	}
	time.Sleep(networkDelay)
	return c.Conn.Write(p)
}

// timedCall makes a call for which the server needs the given latency.
type timedCall func(ctx context.Context, latency time.Duration) error

// traffic describes calls that begin at regular intervals.
type traffic struct{ interval, deadline, latency time.Duration }

// run begins calls for a while, and waits for them. It returns how many have failed, and how long
// after the start the last of those began.
func (tr traffic) run(call timedCall, length time.Duration) (failed int, lastFailure time.Duration) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for at := time.Duration(0); at < length; at += tr.interval {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), tr.deadline)
			defer cancel()
			if call(ctx, tr.latency) != nil {
				mu.Lock()
				defer mu.Unlock()
				failed, lastFailure = failed+1, max(lastFailure, at)
			}
		})
		time.Sleep(tr.interval)
	}
	calls.Wait()
	return failed, lastFailure
}

func (tr traffic) wantNoFailure(t *testing.T, call timedCall, length time.Duration) {
	t.Helper()
	if failed, _ := tr.run(call, length); failed > 0 {
		t.Errorf("%d calls with a deadline of %v have failed", failed, tr.deadline)
	}
}

// wantRecovery lets the firewall forget a connection in use, and checks that calls soon succeed
// again.
func (tr traffic) wantRecovery(t *testing.T, call timedCall, f *firewall) {
	t.Helper()
	limit := tr.deadline + 3*tr.interval + 4*time.Second
	f.forget()
	failed, last := tr.run(call, limit+time.Second+tr.interval)
	t.Logf("%d calls have failed, the last one after %v", failed, last)
	if failed == 0 {
		t.Error("no call has used the dead connection")
	}
	if last > limit {
		t.Errorf("calls have failed for %v, want at most %v", last, limit)
	}
}

var deadConnTraffic = []traffic{
	{interval: time.Minute, deadline: 500 * time.Millisecond},
	{interval: time.Second, deadline: 100 * time.Millisecond},
	{interval: time.Second, deadline: 5 * time.Second},
	{interval: 100 * time.Millisecond, deadline: 500 * time.Millisecond},
	{interval: 20 * time.Millisecond, deadline: 100 * time.Millisecond},
}
