package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"
)

// serviceTime is how long the server takes for each response, including an error.
const serviceTime = 5 * time.Millisecond

// A fault is a way in which the server misbehaves. The zero fault is a healthy server.
type fault struct {
	name       string
	title      string  // for tables and charts
	status     int     // HTTP status of a failed request, which the gRPC server translates
	errorRatio float64 // probability that a request fails with status
	refuses    bool
	hangs      bool
}

func (f fault) String() string { return f.name }

var faults = []fault{
	{name: "500", title: "500 or INTERNAL", status: http.StatusInternalServerError, errorRatio: 1},
	{name: "503", title: "503 or UNAVAILABLE", status: http.StatusServiceUnavailable, errorRatio: 1},
	{name: "refused", title: "connections refused", refuses: true},
	{name: "hang", title: "requests hang", hangs: true},
	{name: "flaky", title: "half of the requests fail", status: http.StatusServiceUnavailable, errorRatio: 0.5},
}

// A server is an HTTP or gRPC server on loopback with unlimited capacity and injectable faults.
// Only one goroutine may inject faults, restore the server or close it.
type server struct {
	protocol    protocol
	addr        string
	release     func() // gives up the reserved port
	stopServing func() // nil while nothing listens
	log         requestLog

	mu       sync.Mutex
	fault    fault
	restored chan struct{} // closed when the fault ends; nil without a fault
	random   *rand.Rand
}

// newServer starts a healthy server. It keeps one accepted connection open until close, which
// stops the system from assigning the port to another socket while nothing listens on it.
func newServer(ctx context.Context, p protocol, seed uint64) (*server, error) {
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
	s := &server{protocol: p, addr: l.Addr().String(), random: rand.New(rand.NewPCG(seed, 2))}
	s.release = func() { _, _ = dialed.Close(), accepted.Close() }
	s.stopServing = p.serve(s, l)
	return s, nil
}

func (s *server) close() { s.stop(); s.release() }

func (s *server) stop() {
	if s.stopServing != nil {
		s.stopServing()
		s.stopServing = nil
	}
}

// inject starts a fault in a healthy server.
func (s *server) inject(f fault) {
	s.mu.Lock()
	s.fault, s.restored = f, make(chan struct{})
	s.mu.Unlock()
	if f.refuses {
		s.stop()
	}
}

// restore ends the fault that inject started.
func (s *server) restore(ctx context.Context) error {
	s.mu.Lock()
	close(s.restored)
	s.fault, s.restored = fault{}, nil
	s.mu.Unlock()
	if s.stopServing == nil {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", s.addr)
		if err != nil {
			return err
		}
		s.stopServing = s.protocol.serve(s, l)
	}
	return nil
}

// dial connects a client to the server. It records refused dials, which the server cannot see.
func (s *server) dial(ctx context.Context, id callID) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.addr)
	if err != nil && ctx.Err() == nil {
		s.log.record(id)
	}
	return conn, err
}

// handle processes one request and returns its HTTP status.
func (s *server) handle(ctx context.Context, id callID) int {
	s.log.record(id)
	s.mu.Lock()
	f, restored := s.fault, s.restored
	fails := s.random.Float64() < f.errorRatio
	s.mu.Unlock()

	if f.hangs {
		select {
		case <-restored:
		case <-ctx.Done():
		}
	}
	sleep(ctx, serviceTime)
	switch {
	case ctx.Err() != nil:
		// A gRPC server knows the deadline, so this response can overtake the client's own timeout.
		return http.StatusGatewayTimeout
	case fails:
		return f.status
	default:
		return http.StatusOK
	}
}
