package main

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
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
	testbed.Server
	protocol protocol
	log      requestLog

	mu       sync.Mutex
	fault    fault
	restored chan struct{} // closed when the fault ends; nil without a fault
	random   *rand.Rand
}

// newServer starts a healthy server.
func newServer(ctx context.Context, p protocol, seed uint64) (*server, error) {
	s := &server{protocol: p, random: rand.New(rand.NewPCG(seed, 2))}
	s.Server = testbed.Server{Handler: s.handle, GRPC: p.name == "grpc", NoBody: true}
	return s, s.StartReserved(ctx)
}

// inject starts a fault in a healthy server.
func (s *server) inject(f fault) {
	s.mu.Lock()
	s.fault, s.restored = f, make(chan struct{})
	s.mu.Unlock()
	if f.refuses {
		s.Stop()
	}
}

// restore ends the fault that inject started.
func (s *server) restore(ctx context.Context) error {
	s.mu.Lock()
	close(s.restored)
	s.fault, s.restored = fault{}, nil
	s.mu.Unlock()
	return s.Start(ctx)
}

// dial connects a client to the server. It records refused dials, which the server cannot see.
func (s *server) dial(ctx context.Context, id callID) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil && ctx.Err() == nil {
		s.log.record(id)
	}
	return conn, err
}

// handle processes one request. The path is the ID of its call.
func (s *server) handle(ctx context.Context, path string) error {
	s.log.record(parseCallID(path))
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
	switch {
	case testbed.Sleep(ctx, serviceTime) != nil:
		// A gRPC server knows the deadline, so this response can overtake the client's own timeout.
		return testbed.StatusError{Code: http.StatusGatewayTimeout}
	case fails:
		return testbed.StatusError{Code: f.status}
	default:
		return nil
	}
}
