package failoverhttp_test

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestBurstAtStreamLimit sends a burst to an HTTP/2 server that allows one stream per connection,
// which net/http does not know yet. The server is healthy, so all calls succeed and the breaker
// stays closed.
func TestBurstAtStreamLimit(t *testing.T) {
	testenv.ParallelCPUBound(t)
	nettest.SkipUnderRace(t)
	for name, dial := range map[string]time.Duration{"near": 0, "far": 20 * time.Millisecond} {
		t.Run(name, func(t *testing.T) { virtualtime.Test(t, func(t *testing.T) { burstAtNarrowServer(t, dial) }) })
	}
}

func burstAtNarrowServer(t *testing.T, dial time.Duration) {
	var cleartext http.Protocols
	cleartext.SetUnencryptedHTTP2(true)
	l := bufconn.Listen(1 << 16)
	srv := &http.Server{ //nolint:gosec // it has no network
		Protocols: &cleartext, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: 1},
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(5 * time.Millisecond) }),
	}
	go func() { _ = srv.Serve(l) }()
	base := &http.Transport{Protocols: &cleartext, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		time.Sleep(dial)
		return l.DialContext(ctx)
	}}
	c := failover.Config{Endpoints: []failover.Endpoint{{URL: "http://narrow"}}, Retry: retry.Policy{AttemptTimeout: time.Second}}
	var changes atomic.Int32
	c.Breaker.Hooks.StateChange = func(_, _ string, _, _ breaker.State) { changes.Add(1) }
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
	for range 3 {
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() {
				resp, err := client.Get("http://svc/")
				if err != nil {
					t.Error(err)
					return
				}
				_ = resp.Body.Close()
			})
		}
		callers.Wait()
	}
	if n := changes.Load(); n != 0 {
		t.Errorf("the breaker has changed its state %d times", n)
	}
	time.Sleep(time.Second) // for dials whose requests have ended
	base.CloseIdleConnections()
	_ = g.Close()
	_ = srv.Close()
}
