package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file stands in for a service and its generated code.

var (
	placeSpec = connect.Spec{Procedure: "/shop.Orders/Place", StreamType: connect.StreamTypeUnary}
	trackSpec = connect.Spec{Procedure: "/shop.Orders/Track", StreamType: connect.StreamTypeServer}
)

// orderID is the request and the response of both methods.
type orderID = wrapperspb.Int64Value

// updates is the number of messages in a stream of Track.
const updates = 3

var errUnavailable = connect.NewError(connect.CodeUnavailable, "this pod cannot take orders")

// orderService is the state that the pods share.
type orderService struct {
	mu   sync.Mutex
	runs map[int64]int // how often the call for each order has run
}

func (s *orderService) record(id *orderID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[id.GetValue()]++
}

// repeated returns the number of calls that have run more than once.
func (s *orderService) repeated() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, runs := range s.runs {
		if runs > 1 {
			n++
		}
	}
	return n
}

// handler returns the handler of one pod. While unavailable reports true, it refuses all calls.
func (s *orderService) handler(unavailable func() bool) http.Handler {
	respond := func(messages int) orderHandler {
		return func(_ context.Context, id *orderID, stream connect.ServerStream) error {
			if unavailable() {
				return errUnavailable
			}
			s.record(id)
			for range messages {
				if err := stream.Send(id); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return serve(method(placeSpec, respond(1)), method(trackSpec, respond(updates)))
}

// orderHandler implements a method, whose request has been received.
type orderHandler func(context.Context, *orderID, connect.ServerStream) error

// method returns the method that handle implements.
func method(spec connect.Spec, handle orderHandler) connect.Method {
	return connect.Method{Spec: spec, Handler: func(ctx context.Context, _ connect.Spec, stream connect.ServerStream) error {
		var id orderID
		if err := stream.Receive(&id); err != nil {
			return err
		}
		return handle(ctx, &id, stream)
	}}
}

// serve returns an HTTP handler for the methods.
func serve(methods ...connect.Method) http.Handler {
	server := connect.NewServer()
	server.Register(methods...)
	mux := http.NewServeMux()
	connecthttp.Mount(mux, server)
	return mux
}

// orderClient calls the service.
type orderClient struct {
	client       *connect.Client
	place, track connect.Spec
}

func newOrderClient(client *connect.Client) *orderClient {
	return &orderClient{client: client, place: placeSpec, track: trackSpec}
}

// Place places an order.
func (c *orderClient) Place(ctx context.Context, id int64) error {
	return c.client.CallUnary(ctx, c.place, wrapperspb.Int64(id), new(orderID))
}

// Track receives all updates of an order.
func (c *orderClient) Track(ctx context.Context, id int64) error {
	stream, err := c.client.CallServerStream(ctx, c.track, wrapperspb.Int64(id))
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	received := 0
	for {
		err := stream.Receive(new(orderID))
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		received++
	}
	if received != updates {
		return fmt.Errorf("received %d of %d updates", received, updates)
	}
	return nil
}
