package retryhttp_test

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestFirstCalls checks that retries do not multiply while payments hangs, even for the first
// calls, when little is known. A gateway without a wait queue makes no retry. One with a queue
// resends the request at the queue's pace, and the orders service then retries only as far as its
// budget pays the double price.
func TestFirstCalls(t *testing.T) {
	for range 50 {
		virtualtime.Test(t, func(t *testing.T) { firstCalls(t, false) })
		virtualtime.Test(t, func(t *testing.T) { firstCalls(t, true) })
	}
}

func firstCalls(t *testing.T, gatewayWaits bool) {
	var atOrders, atPayments atomic.Int64
	client := func(name string, timeout time.Duration, h http.HandlerFunc) *http.Client {
		l := make(pipes)
		srv := &http.Server{Handler: retryhttp.Internal(h)} //nolint:gosec // it has no network
		go func() { _ = srv.Serve(l) }()
		base := &http.Transport{DialContext: l.dial}
		g, err := failover.New(name, failover.Config{
			Endpoints: []failover.Endpoint{{URL: "http://" + name, Internal: true}}, Retry: retry.Policy{AttemptTimeout: timeout},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = g.Close(), srv.Close(); base.CloseIdleConnections() })
		return &http.Client{Transport: failoverhttp.NewTransport(g, base)}
	}
	payments := client("payments", 100*time.Millisecond, func(_ http.ResponseWriter, r *http.Request) {
		atPayments.Add(1)
		<-r.Context().Done()
	})
	orders := client("orders", time.Second, func(w http.ResponseWriter, r *http.Request) {
		atOrders.Add(1)
		req, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://payments/", nil)
		resp, err := payments.Do(req)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_ = resp.Body.Close()
		w.WriteHeader(resp.StatusCode)
	})
	for n := range int64(5) {
		ctx := t.Context()
		if !gatewayWaits {
			ctx = retry.WithFailFast(ctx)
		}
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://orders/", nil)
		resp, err := orders.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		resent := atOrders.Load() - (n + 1)
		if resp.StatusCode < 500 || resent > 0 && !gatewayWaits || resent > 12 || atPayments.Load() > 5*(n+1)+3*resent {
			t.Fatalf("%s after %d calls, %d attempts at orders and %d at payments", resp.Status, n+1, atOrders.Load(), atPayments.Load())
		}
	}
}

// pipes is a listener without a network.
type pipes chan net.Conn

func (l pipes) dial(context.Context, string, string) (net.Conn, error) {
	c, own := net.Pipe()
	l <- own
	return c, nil
}

func (l pipes) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipes) Close() error   { close(l); return nil }
func (l pipes) Addr() net.Addr { return &net.TCPAddr{} }
