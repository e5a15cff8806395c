package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file stands in for a service and its generated code.

const (
	placeProcedure = "/shop.Orders/Place" // unary
	trackProcedure = "/shop.Orders/Track" // a server stream
)

// orderID is the request and the response of both methods.
type orderID = wrapperspb.Int64Value

// updates is the number of messages in a stream of Track.
const updates = 3

var errUnavailable = errors.New("this pod cannot take orders")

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
	place := func(_ context.Context, id *orderID) (*orderID, error) {
		if unavailable() {
			return nil, connect.NewError(connect.CodeUnavailable, errUnavailable)
		}
		s.record(id)
		return id, nil
	}
	track := func(_ context.Context, id *orderID, stream *connect.ServerStream[orderID]) error {
		if unavailable() {
			return connect.NewError(connect.CodeUnavailable, errUnavailable)
		}
		s.record(id)
		for range updates {
			if err := stream.Send(id); err != nil {
				return err
			}
		}
		return nil
	}
	mux := http.NewServeMux()
	mux.Handle(placeProcedure, connect.NewUnaryHandlerSimple(placeProcedure, place))
	mux.Handle(trackProcedure, connect.NewServerStreamHandlerSimple(trackProcedure, track))
	return mux
}

// orderClient calls the service.
type orderClient struct {
	place, track *connect.Client[orderID, orderID]
}

func newOrderClient(client *http.Client, options ...connect.ClientOption) *orderClient {
	return &orderClient{
		place: connect.NewClient[orderID, orderID](client, baseURL+placeProcedure, options...),
		track: connect.NewClient[orderID, orderID](client, baseURL+trackProcedure, options...),
	}
}

// Place places an order.
func (c *orderClient) Place(ctx context.Context, id int64) error {
	_, err := c.place.CallUnary(ctx, connect.NewRequest(wrapperspb.Int64(id)))
	return err
}

// Track receives all updates of an order.
func (c *orderClient) Track(ctx context.Context, id int64) error {
	stream, err := c.track.CallServerStream(ctx, connect.NewRequest(wrapperspb.Int64(id)))
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	received := 0
	for stream.Receive() {
		received++
	}
	if err := stream.Err(); err != nil {
		return err
	}
	if received != updates {
		return fmt.Errorf("received %d of %d updates", received, updates)
	}
	return nil
}
