package main

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// forEachProtocol runs a test in virtual time with each protocol of connect-go.
func forEachProtocol(t *testing.T, test func(t *testing.T, protocol []connecthttp.Option)) {
	for name, protocol := range map[string][]connecthttp.Option{
		"Connect":  nil,
		"gRPC":     {connecthttp.WithGRPC()},
		"gRPC-Web": {connecthttp.WithGRPCWeb()},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { test(t, protocol) })
		})
	}
}

func TestNoCallIsLostOrRepeated(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			forEachProtocol(t, func(t *testing.T, protocol []connecthttp.Option) {
				r, err := run(t.Context(), inMemory(), f, protocol...)
				if err != nil {
					t.Fatal(err)
				}
				if len(r.failures) > 0 {
					t.Errorf("%d calls failed, the first with: %v", len(r.failures), r.failures[0])
				}
				if r.repeated > 0 {
					t.Errorf("%d calls ran more than once", r.repeated)
				}
			})
		})
	}
}

// servePlace starts a pod with the given implementation of Place, and returns a client for it.
func servePlace(t *testing.T, place orderHandler, protocol []connecthttp.Option) *orderClient {
	t.Helper()
	p := &pod{network: inMemory(), handler: serve(method(placeSpec, place))}
	if err := p.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	orders, err := failover.New("orders", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://" + p.addr}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = orders.Close() })
	transport := connecthttp.NewTransport(newHTTPClient(orders, p.network.transport()), baseURL, protocol...)
	return newOrderClient(connect.NewClient(transport, resendIdempotent))
}

func TestHandlerHasTheCallersDeadlineAfterAWait(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol []connecthttp.Option) {
		recovers := time.Now().Add(downtime)
		deadlines := make(chan time.Time, 1)
		client := servePlace(t, func(ctx context.Context, id *orderID, stream connect.ServerStream) error {
			if time.Now().Before(recovers) {
				return errUnavailable
			}
			deadline, _ := ctx.Deadline()
			deadlines <- deadline
			return stream.Send(id)
		}, protocol)

		want := time.Now().Add(callTimeout)
		ctx, cancel := context.WithDeadline(t.Context(), want)
		defer cancel()
		if err := client.Place(ctx, 1); err != nil {
			t.Fatal(err)
		}
		// Connect's header has whole milliseconds.
		if early := want.Sub(<-deadlines); early < 0 || early > time.Millisecond {
			t.Errorf("the handler's deadline is %v before the caller's, want 0 to 1ms", early)
		}
	})
}

// TestOnlyIdempotentCallsRunTwice has the server abort the first attempt after it has done the work.
func TestOnlyIdempotentCallsRunTwice(t *testing.T) {
	for level, wantRuns := range map[connect.IdempotencyLevel]int64{
		connect.IdempotencyUnknown:    1,
		connect.IdempotencyIdempotent: 2,
	} {
		t.Run(level.String(), func(t *testing.T) {
			forEachProtocol(t, func(t *testing.T, protocol []connecthttp.Option) {
				var runs atomic.Int64
				client := servePlace(t, func(_ context.Context, id *orderID, stream connect.ServerStream) error {
					if runs.Add(1) == 1 {
						panic(http.ErrAbortHandler)
					}
					return stream.Send(id)
				}, protocol)
				client.place.IdempotencyLevel = level

				err := client.Place(t.Context(), 1)
				if got := runs.Load(); got != wantRuns {
					t.Errorf("the call ran %d times, want %d", got, wantRuns)
				}
				if retried := wantRuns > 1; retried != (err == nil) {
					t.Errorf("the call returned %v", err)
				}
			})
		})
	}
}
