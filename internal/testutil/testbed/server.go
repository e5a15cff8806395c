// Package testbed provides the parts that the benchmarks and demos share:
//
//   - Server serves a Handler over HTTP or gRPC.
//   - Queue is a Handler with bounded capacity, and Backend one with unlimited capacity.
//   - Client calls a Server, directly or through a failover.Group.
//   - Fleet is a gossip cluster in one process.
//   - Drive and DriveAtRate generate open-loop load.
//
// The replica program of the benchmarks compiles this package into the source tree of the latest
// release, so it must not import internal packages.
package testbed

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// A Handler processes one request. The path is the URL's path without the leading slash, or the
// service name of a gRPC health check. A StatusError selects the status of the response; any other
// error becomes 503 or UNAVAILABLE.
type Handler func(ctx context.Context, path string) error

// A StatusError is a response with an HTTP status other than 200. Over gRPC, 503 becomes
// UNAVAILABLE, 504 becomes DEADLINE_EXCEEDED, and any other status becomes INTERNAL.
type StatusError struct{ Code int }

func (e StatusError) Error() string { return "status " + strconv.Itoa(e.Code) }

// A Server serves a Handler over HTTP or gRPC. It can be stopped and started again at the same
// address. Its methods must not be called concurrently.
type Server struct {
	Handler Handler
	GRPC    bool   // serve gRPC's health service, which needs no .proto file, instead of HTTP
	Addr    string // where Start listens; if it is empty, Start sets it to a free loopback port

	Middleware  func(http.Handler) http.Handler // wraps the HTTP handler; may be nil
	GRPCOptions []grpc.ServerOption
	NoBody      bool // send HTTP responses without a body

	stop     func()                // nil while the server is not listening
	drain    func(context.Context) // waits for in-flight requests
	reserved []net.Conn            // see StartReserved
}

// URL returns the address in the form that the URL of a failover.Endpoint needs.
func (s *Server) URL() string {
	if s.GRPC {
		return s.Addr
	}
	return "http://" + s.Addr
}

// Start listens at Addr and serves in the background. It does nothing if the server is running.
func (s *Server) Start(ctx context.Context) error {
	if s.stop != nil {
		return nil
	}
	l, err := s.listen(ctx)
	if err != nil {
		return err
	}
	s.Serve(l)
	return nil
}

// StartReserved is like Start, but keeps one accepted connection open until Close. That prevents
// the system from assigning the port to another socket while the server is stopped.
func (s *Server) StartReserved(ctx context.Context) error {
	l, err := s.listen(ctx)
	if err != nil {
		return err
	}
	dialed, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	accepted, err := l.Accept()
	if err != nil {
		return errors.Join(err, dialed.Close(), l.Close())
	}
	s.reserved = []net.Conn{dialed, accepted}
	s.Serve(l)
	return nil
}

func (s *Server) listen(ctx context.Context) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", cmp.Or(s.Addr, "127.0.0.1:0"))
	if err == nil && s.Addr == "" { // Clients may be reading Addr during a restart.
		s.Addr = l.Addr().String()
	}
	return l, err
}

// Serve serves on l in the background. The server must not be running.
func (s *Server) Serve(l net.Listener) {
	if s.GRPC {
		g := grpc.NewServer(s.GRPCOptions...)
		healthpb.RegisterHealthServer(g, healthService{handler: s.Handler})
		done := Go(func() { _ = g.Serve(l) })
		s.stop = func() { g.Stop(); <-done }
		s.drain = func(ctx context.Context) {
			select {
			case <-Go(g.GracefulStop):
			case <-ctx.Done():
			}
		}
		return
	}
	h := &http.Server{Handler: http.HandlerFunc(s.serveHTTP), ReadHeaderTimeout: time.Minute}
	if s.Middleware != nil {
		h.Handler = s.Middleware(h.Handler)
	}
	done := Go(func() { _ = h.Serve(l) })
	s.stop = func() { _ = h.Close(); <-done }
	s.drain = func(ctx context.Context) { _ = h.Shutdown(ctx) }
}

// Drain closes the listener of a running server, and waits until all connections are idle or ctx
// ends. Call Stop or Close afterwards.
func (s *Server) Drain(ctx context.Context) { s.drain(ctx) }

// Stop closes the listener and all connections, without waiting for in-flight requests. It does
// nothing if the server is not running.
func (s *Server) Stop() {
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

// Close stops the server and releases its port.
func (s *Server) Close() {
	s.Stop()
	for _, c := range s.reserved {
		_ = c.Close()
	}
}

func statusOf(err error) StatusError {
	if e, ok := errors.AsType[StatusError](err); ok {
		return e
	}
	return StatusError{Code: http.StatusServiceUnavailable}
}

func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request) {
	body := "ok\n"
	if err := s.Handler(r.Context(), strings.TrimPrefix(r.URL.Path, "/")); err != nil {
		w.WriteHeader(statusOf(err).Code)
		body = err.Error() + "\n"
	}
	if !s.NoBody {
		_, _ = w.Write([]byte(body))
	}
}

type healthService struct {
	healthpb.UnimplementedHealthServer
	handler Handler
}

func (h healthService) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	err := h.handler(ctx, r.GetService())
	if err == nil {
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
	}
	code := codes.Internal
	switch statusOf(err).Code {
	case http.StatusServiceUnavailable:
		code = codes.Unavailable
	case http.StatusGatewayTimeout:
		code = codes.DeadlineExceeded
	}
	return nil, status.Error(code, err.Error())
}
