package memory

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	podCount   = 6
	podLatency = 20 * time.Millisecond
)

// A fault is an incident of the service.
type fault struct {
	allPods bool // Otherwise only one pod has it.
	respond http.HandlerFunc
}

var faults = []fault{
	{allPods: true, respond: unavailable},
	{allPods: false, respond: hang},
	{allPods: true, respond: throttle},
	{allPods: false, respond: unavailable},
	{allPods: true, respond: hang},
}

func unavailable(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusServiceUnavailable)
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func throttle(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusTooManyRequests)
}

// service is the HTTP server of all pods, and its own listener. Pods are numbered, and no number
// or address is used twice.
type service struct {
	replaced atomic.Int64          // pods so far, which is also the number of the oldest one
	fault    atomic.Pointer[fault] // nil while the service is healthy

	conns     chan net.Conn
	closed    chan struct{}
	closeOnce sync.Once
}

func startService(t testing.TB) *service {
	s := &service{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: s}
	go func() { _ = server.Serve(s) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

// host returns the address of the i-th oldest pod.
func (s *service) host(i int) string { return fmt.Sprintf("pod-%06d.test", int(s.replaced.Load())+i) }

func (s *service) endpoints() (all []failover.Endpoint) {
	for i := range podCount {
		all = append(all, failover.Endpoint{Name: s.host(i), URL: "http://" + s.host(i)})
	}
	return all
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f := s.fault.Load(); f != nil && (f.allPods || r.Host == s.host(0)) {
		f.respond(w, r)
		return
	}
	_ = testbed.Sleep(r.Context(), podLatency)
}

func (s *service) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case s.conns <- server:
		return client, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *service) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *service) Close() error {
	s.closeOnce.Do(func() { close(s.closed) })
	return nil
}

func (s *service) Addr() net.Addr { return &net.TCPAddr{} }
