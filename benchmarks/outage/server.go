package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

const serviceTime = 20 * time.Millisecond

// A protocol serves s on l in the background. The function it returns closes the listener and all
// connections, without waiting for requests in flight.
type protocol func(s *server, l net.Listener) (stop func())

// A server is an HTTP or gRPC server on loopback with unlimited capacity and injectable faults.
// Only one goroutine may inject faults, restore the server or close it.
type server struct {
	healthpb.UnimplementedHealthServer // Using the health service avoids a .proto file.

	protocol    protocol
	addr        string
	release     func() // gives up the reserved port
	stopServing func() // nil while nothing listens

	rejecting atomic.Bool
	paused    atomic.Pointer[chan struct{}] // closed when the pause ends; nil without a pause

	// requests counts the requests of calls that arrived during the fault, and failed dials.
	requests atomic.Int64
}

// newServer starts a healthy server. It keeps one accepted connection open until close, which
// stops the system from assigning the port to another socket while nothing listens on it.
func newServer(ctx context.Context, p protocol) (*server, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	dialed, err := new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	accepted, err := l.Accept()
	if err != nil {
		return nil, errors.Join(err, dialed.Close(), l.Close())
	}
	s := &server{protocol: p, addr: l.Addr().String()}
	s.release = func() { _, _ = dialed.Close(), accepted.Close() }
	s.stopServing = p(s, l)
	return s, nil
}

func (s *server) reject() { s.rejecting.Store(true) }
func (s *server) pause()  { s.paused.Store(new(make(chan struct{}))) }
func (s *server) close()  { s.stop(); s.release() }

func (s *server) stop() {
	if s.stopServing != nil {
		s.stopServing()
		s.stopServing = nil
	}
}

// restore ends any fault.
func (s *server) restore(ctx context.Context) error {
	s.rejecting.Store(false)
	if resumed := s.paused.Swap(nil); resumed != nil {
		close(*resumed)
	}
	if s.stopServing == nil {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.addr)
		if err != nil {
			return err
		}
		s.stopServing = s.protocol(s, l)
	}
	return nil
}

// dial connects a client to the server. It counts refused connections, which the server cannot see.
func (s *server) dial(ctx context.Context, _ string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil && ctx.Err() == nil {
		s.requests.Add(1)
	}
	return conn, err
}

// handle processes one request and reports whether it succeeded.
func (s *server) handle(ctx context.Context, p phase) bool {
	if p == during {
		s.requests.Add(1)
	}
	if s.rejecting.Load() {
		return false
	}
	if resumed := s.paused.Load(); resumed != nil {
		select {
		case <-*resumed:
		case <-ctx.Done():
		}
	}
	sleep(ctx, serviceTime)
	return ctx.Err() == nil
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.handle(r.Context(), phase(r.URL.RawQuery)) {
		w.WriteHeader(http.StatusBadGateway)
	}
}

func (s *server) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if !s.handle(ctx, phase(r.GetService())) {
		return nil, status.Error(codes.Unavailable, "injected fault")
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

func serveHTTP(s *server, l net.Listener) func() {
	h, done := &http.Server{Handler: s}, make(chan struct{})
	go func() { defer close(done); _ = h.Serve(l) }()
	return func() { _ = h.Close(); <-done }
}

func serveGRPC(s *server, l net.Listener) func() {
	g, done := grpc.NewServer(), make(chan struct{})
	healthpb.RegisterHealthServer(g, s)
	go func() { defer close(done); _ = g.Serve(l) }()
	return func() { g.Stop(); <-done }
}
