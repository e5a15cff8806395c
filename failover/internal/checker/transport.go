package checker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
)

// A ready-made check is part of a Config, so it exists before the group and its transport do. It
// finds the transport through its context. That gives it the TLS settings and the credentials of
// the calls, and lets package settings name a gRPC check without linking gRPC.

// ErrNoTransport is the result of a Request that no transport can send.
var ErrNoTransport = fmt.Errorf("%w: it needs a transport for its protocol; pass the group to failoverhttp.NewTransport or failovergrpc.NewClient", healthcheck.ErrCannotRun)

// Request is a ready-made check of one endpoint.
type Request struct {
	Endpoint startup.Endpoint
	GRPC     bool
	Resource string // the HTTP path, or the name of the gRPC service
	Port     int    // replaces the port of the endpoint unless it is 0; Send sets it

	// Probe asks a transport of either protocol only whether a request gets through the program's wrappers
	// and credentials. It passes with any response.
	Probe bool
}

// ParsePath parses the path of an HTTP check, which may have a query.
func ParsePath(path string) (*url.URL, error) {
	u, err := url.Parse(path)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return nil, errors.New(`it must be a path without a scheme and a host, such as "/healthz"`)
	}
	return u, nil
}

// Transport is what an HTTP or gRPC client offers to its group.
type Transport struct {
	// Send sends a Request. It returns ErrNoTransport if the client is closed or has another protocol.
	Send func(context.Context, Request) error

	// Check returns an error for an endpoint that the client cannot use.
	Check startup.Check

	// NeverClosed marks an HTTP transport. Only the newest of these is kept, because they would
	// otherwise accumulate.
	NeverClosed bool
}

// Transports are the open transports of a group. The zero value has none.
type Transports struct {
	mu   sync.Mutex
	list []*Transport // newest first; the slice is replaced, never modified
}

// Add adds a transport until remove is called. Further calls of remove do nothing.
func (ts *Transports) Add(t Transport) (remove func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	list := []*Transport{&t}
	for _, old := range ts.list {
		replaced := t.NeverClosed && old.NeverClosed
		if !replaced {
			list = append(list, old)
		}
	}
	ts.list = list
	return func() { ts.remove(&t) }
}

func (ts *Transports) remove(t *Transport) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.list = slices.DeleteFunc(slices.Clone(ts.list), func(other *Transport) bool { return other == t })
}

func (ts *Transports) all() []*Transport {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.list
}

// Newest returns the open transport that was added last, or nil.
func (ts *Transports) Newest() *Transport {
	if all := ts.all(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// route says how a Request is sent.
type route struct {
	transports []*Transport
	port       int
}

type routeKey struct{}

// Context returns the context of a check. It carries the transports, the value of Request.Port, and
// pin as attempts.CallOptions.Pin.
func (ts *Transports) Context(ctx context.Context, port int, pin *attempts.Pin) context.Context {
	ctx = context.WithValue(ctx, routeKey{}, route{ts.all(), port})
	return attempts.With(ctx, func(t *attempts.Terms) { t.Pin = pin })
}

// Send sends the request with the newest suitable transport in the context of a check.
func (r Request) Send(ctx context.Context) error {
	via, _ := ctx.Value(routeKey{}).(route)
	r.Port = via.port
	for _, t := range via.transports {
		if err := t.Send(ctx, r); !errors.Is(err, ErrNoTransport) {
			return err
		}
	}
	return ErrNoTransport
}

// Address returns the address to check for a host, which may have a port.
func (r Request) Address(host string) string {
	if r.Port == 0 {
		return host
	}
	return net.JoinHostPort((&url.URL{Host: host}).Hostname(), strconv.Itoa(r.Port))
}

// Rejected marks err as healthcheck.ErrRejected, and keeps its text.
func Rejected(err error) error { return rejectedError{err} }

type rejectedError struct{ error }

func (e rejectedError) Unwrap() []error { return []error{e.error, healthcheck.ErrRejected} }

// NotFound is Rejected, and also marks err as healthcheck.ErrNotFound.
func NotFound(err error) error { return notFoundError{Rejected(err)} }

type notFoundError struct{ error }

func (e notFoundError) Unwrap() []error { return []error{e.error, healthcheck.ErrNotFound} }
