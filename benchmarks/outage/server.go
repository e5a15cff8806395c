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

// A protocol selects HTTP or gRPC.
type protocol int

const (
	overHTTP protocol = iota
	overGRPC
)

// A server is an HTTP or gRPC server on loopback with unlimited capacity and injectable faults.
// Only one goroutine may inject faults, restore the server or close it.
type server struct {
	testbed.Server

	rejecting atomic.Bool
	paused    atomic.Pointer[chan struct{}] // closed when the pause ends; nil without a pause

	// requests counts the requests of calls that arrived during the fault, and failed dials.
	requests atomic.Int64
}

// newServer starts a healthy server.
func newServer(ctx context.Context, p protocol) (*server, error) {
	s := &server{}
	s.Server = testbed.Server{Handler: s.handle, GRPC: p == overGRPC, NoBody: true}
	return s, s.StartReserved(ctx)
}

func (s *server) reject() { s.rejecting.Store(true) }
func (s *server) pause()  { s.paused.Store(new(make(chan struct{}))) }

// restore ends any fault.
func (s *server) restore(ctx context.Context) error {
	s.rejecting.Store(false)
	if resumed := s.paused.Swap(nil); resumed != nil {
		close(*resumed)
	}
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
	failure := testbed.StatusError{Code: http.StatusBadGateway}
	if s.GRPC {
		failure.Code = http.StatusServiceUnavailable // UNAVAILABLE
	}
	if s.rejecting.Load() {
		return failure
	}
	if resumed := s.paused.Load(); resumed != nil {
		select {
		case <-*resumed:
		case <-ctx.Done():
		}
	}
	if testbed.Sleep(ctx, serviceTime) != nil {
		return failure
	}
	return nil
}
