package main

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// forEachProtocol runs a test in virtual time with each protocol of connect-go.
func forEachProtocol(t *testing.T, test func(t *testing.T, protocol connect.ClientOption)) {
	for name, protocol := range map[string]connect.ClientOption{
		"Connect":  connect.WithClientOptions(),
		"gRPC":     connect.WithGRPC(),
		"gRPC-Web": connect.WithGRPCWeb(),
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { test(t, protocol) })
		})
	}
}

func TestNoCallIsLostOrRepeated(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			forEachProtocol(t, func(t *testing.T, protocol connect.ClientOption) {
				r, err := run(t.Context(), inMemory(), f, protocol)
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
func servePlace(t *testing.T, place func(context.Context, *orderID) (*orderID, error), options ...connect.ClientOption) *orderClient {
	t.Helper()
	p := &pod{network: inMemory(), handler: connect.NewUnaryHandlerSimple(placeProcedure, place)}
	if err := p.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	orders, err := failover.New("orders", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://" + p.addr}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = orders.Close() })
	return newOrderClient(newHTTPClient(orders, p.network.transport()), options...)
}

func TestHandlerHasTheCallersDeadlineAfterAWait(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol connect.ClientOption) {
		recovers := time.Now().Add(downtime)
		deadlines := make(chan time.Time, 1)
		client := servePlace(t, func(ctx context.Context, id *orderID) (*orderID, error) {
			if time.Now().Before(recovers) {
				return nil, connect.NewError(connect.CodeUnavailable, errUnavailable)
			}
			deadline, _ := ctx.Deadline()
			deadlines <- deadline
			return id, nil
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
			forEachProtocol(t, func(t *testing.T, protocol connect.ClientOption) {
				var runs atomic.Int64
				client := servePlace(t, func(_ context.Context, id *orderID) (*orderID, error) {
					if runs.Add(1) == 1 {
						panic(http.ErrAbortHandler)
					}
					return id, nil
				}, protocol, connect.WithIdempotency(level), connect.WithInterceptors(connect.UnaryInterceptorFunc(resendIdempotent)))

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
