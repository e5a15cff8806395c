package main

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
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

// A server is an HTTP or gRPC server on loopback that logs its requests. Only one goroutine may
// inject faults, restore the server or close it.
type server struct {
	testbed.Server
	backend  testbed.Backend
	protocol protocol
	log      requestLog
}

// newServer starts a healthy server.
func newServer(ctx context.Context, p protocol, seed uint64) (*server, error) {
	s := &server{protocol: p}
	s.backend.Rand = rand.New(rand.NewPCG(seed, 2))
	s.inject(fault{})
	s.Server = testbed.Server{Handler: s.handle, GRPC: p.name == "grpc", NoBody: true}
	return s, s.StartReserved(ctx)
}

// inject starts a fault.
func (s *server) inject(f fault) {
	s.backend.Set(testbed.Behavior{
		Latency: serviceTime, ErrorRatio: f.errorRatio, ErrorStatus: f.status, ErrorLatency: serviceTime,
	})
	if f.hangs {
		s.backend.Stall(time.Hour)
	}
	if f.refuses {
		s.Stop()
	}
}

// restore ends the fault that inject started.
func (s *server) restore(ctx context.Context) error {
	s.inject(fault{})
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
	return s.backend.Handle(ctx, path)
}
