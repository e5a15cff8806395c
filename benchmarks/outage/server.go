package main

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const serviceTime = 20 * time.Millisecond

var healthy = testbed.Behavior{Latency: serviceTime}

// A protocol selects HTTP or gRPC.
type protocol int

const (
	overHTTP protocol = iota
	overGRPC
)

// A server is an HTTP or gRPC server on loopback that counts its requests. Only one goroutine may
// inject faults, restore the server or close it.
type server struct {
	testbed.Server
	backend testbed.Backend

	// requests counts the requests of calls that arrived during the fault, and failed dials.
	requests atomic.Int64
}

// newServer starts a healthy server.
func newServer(ctx context.Context, p protocol) (*server, error) {
	s := &server{}
	s.backend.Set(healthy)
	s.Server = testbed.Server{Handler: s.handle, GRPC: p == overGRPC, NoBody: true}
	return s, s.StartReserved(ctx)
}

func (s *server) reject() { s.backend.Set(testbed.Behavior{ErrorRatio: 1}) }
func (s *server) pause()  { s.backend.Stall(time.Hour) }

// restore ends any fault.
func (s *server) restore(ctx context.Context) error {
	s.backend.Set(healthy)
	return s.Start(ctx)
}

// dial connects a client to the server. It counts refused connections, which the server cannot see.
func (s *server) dial(ctx context.Context, _ string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil && ctx.Err() == nil {
		s.requests.Add(1)
	}
	return conn, err
}

// handle processes one request. The path is the phase of its call.
func (s *server) handle(ctx context.Context, path string) error {
	if phase(path) == during {
		s.requests.Add(1)
	}
	switch {
	case s.backend.Handle(ctx, path) == nil:
		return nil
	case s.GRPC:
		return testbed.StatusError{Code: http.StatusServiceUnavailable} // UNAVAILABLE
	default:
		return testbed.StatusError{Code: http.StatusBadGateway}
	}
}
