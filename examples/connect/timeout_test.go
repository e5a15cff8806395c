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
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// announcing is a transport without retries that tells the server its timeout.
type announcing struct {
	http.RoundTripper
	addr string
}

func (a announcing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	retryhttp.Set(r.Context(), r.Header)
	r.URL.Host = a.addr
	return a.RoundTripper.RoundTrip(r)
}

// httpClients return the clients for a pod behind package retryhttp.
var httpClients = map[string]func(*testing.T, *pod) *http.Client{
	"plain": func(_ *testing.T, p *pod) *http.Client {
		return &http.Client{Transport: announcing{p.network.transport(), p.addr}}
	},
	"failoverhttp": func(t *testing.T, p *pod) *http.Client {
		orders, err := failover.New("orders", failover.Config{Endpoints: []failover.Endpoint{{URL: "http://" + p.addr, Internal: true}}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = orders.Close() })
		return newHTTPClient(orders, p.network.transport())
	},
}

// lateHandlers return their results after the middleware has ended their context.
var lateHandlers = map[string]orderHandler{
	"success": func(_ context.Context, id *orderID, stream connect.ServerStream) error { return stream.Send(id) },
	"not found": func(context.Context, *orderID, connect.ServerStream) error {
		return connect.NewError(connect.CodeNotFound, "no such order")
	},
}

// wantTimeout checks that a call whose handler is late runs once, and that the server reports the timeout.
func wantTimeout(t *testing.T, spec connect.Spec, late orderHandler, newClient func(*testing.T, *pod) *http.Client, protocol []connecthttp.Option) {
	t.Helper()
	var runs atomic.Int32
	handler := serve(method(spec, func(ctx context.Context, id *orderID, stream connect.ServerStream) error {
		runs.Add(1)
		<-ctx.Done()
		return late(ctx, id, stream)
	}))
	p := &pod{network: inMemory(), handler: retryhttp.Internal(handler)}
	if err := p.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	client := newOrderClient(connect.NewClient(connecthttp.NewTransport(newClient(t, p), baseURL, protocol...), resendIdempotent))
	call := client.Track
	if spec.StreamType == connect.StreamTypeUnary {
		client.place = spec
		call = client.Place
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if err := call(ctx, 1); connect.CodeOf(err) != connect.CodeDeadlineExceeded || ctx.Err() != nil {
		t.Errorf("%s ends with %v, and its context with %v", spec.Procedure, err, ctx.Err())
	}
	if n := runs.Load(); n != 1 {
		t.Errorf("%s has run %d times", spec.Procedure, n)
	}
}

func TestLateResultIsDeadlineExceeded(t *testing.T) {
	for transport, newClient := range httpClients {
		for result, late := range lateHandlers {
			t.Run(transport+"/"+result, func(t *testing.T) {
				forEachProtocol(t, func(t *testing.T, protocol []connecthttp.Option) {
					wantTimeout(t, placeSpec, late, newClient, protocol)
					wantTimeout(t, trackSpec, late, newClient, protocol)
				})
				virtualtime.Test(t, func(t *testing.T) {
					read := placeSpec
					read.IdempotencyLevel = connect.IdempotencyNoSideEffects
					wantTimeout(t, read, late, newClient, []connecthttp.Option{connecthttp.WithHTTPGet()})
				})
			})
		}
	}
}
