package failoverhttp_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// The connection dies three times: in a new process, soon after that, and during an idle night.
func TestCallsLeaveADeadConnection(t *testing.T) {
	for _, tr := range deadConnTraffic {
		t.Run(fmt.Sprintf("every %v within %v", tr.interval, tr.deadline), func(t *testing.T) {
			overHTTP2(t, func(t *testing.T, call timedCall, f *firewall) {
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
			overHTTP2(t, func(t *testing.T, call timedCall, f *firewall) {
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
	overHTTP2(t, func(t *testing.T, call timedCall, f *firewall) {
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

// overHTTP2 runs a test in virtual time, with a client of a server behind a firewall.
func overHTTP2(t *testing.T, test func(*testing.T, timedCall, *firewall)) {
	virtualtime.Test(t, func(t *testing.T) {
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		server := &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			latency, _ := time.ParseDuration(r.URL.Path[1:])
			select {
			case <-time.After(latency):
			case <-r.Context().Done():
			}
		})}
		l := bufconn.Listen(1 << 16)
		go func() { _ = server.Serve(l) }()
		defer server.Close()
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a.test"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		f := new(firewall)
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return f.pass(l.DialContext(ctx)) }
		base := &http.Transport{Protocols: &protocols, DialContext: dial, IdleConnTimeout: 24 * time.Hour}
		client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
		test(t, func(ctx context.Context, latency time.Duration) error {
			resp, err := client.Do(request(t, "GET", "http://svc/"+latency.String(), "").WithContext(ctx))
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}, f)
	})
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

func (c *flow) Write(p []byte) (int, error) {
	if c.number <= c.firewall.forgotten.Load() {
		return len(p), nil
	}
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
