package checker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"sync/atomic"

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
}

// ParsePath parses the path of an HTTP check, which may have a query.
func ParsePath(path string) (*url.URL, error) {
	u, err := url.Parse(path)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return nil, errors.New(`it must be a path without a scheme and a host, such as "/healthz"`)
	}
	return u, nil
}

// Transport sends a Request. It returns ErrNoTransport if it is closed or has another protocol.
type Transport func(context.Context, Request) error

// maxTransports limits Transports, because HTTP transports are never closed and would accumulate.
const maxTransports = 4

// Transports are the latest transports of a group, newest first. The zero value has none.
type Transports struct{ list atomic.Pointer[[]Transport] }

// Add adds a transport.
func (ts *Transports) Add(t Transport) {
	for {
		old, list := ts.list.Load(), []Transport{t}
		if old != nil {
			list = append(list, (*old)[:min(len(*old), maxTransports-1)]...)
		}
		if ts.list.CompareAndSwap(old, &list) {
			return
		}
	}
}

// route says how a Request is sent.
type route struct {
	transports *[]Transport
	port       int
}

type routeKey struct{}

// Context returns the context of a check. It carries the transports, the value of Request.Port, and
// pin as attempts.CallOptions.Pin.
func (ts *Transports) Context(ctx context.Context, port int, pin *attempts.Pin) context.Context {
	ctx = context.WithValue(ctx, routeKey{}, route{ts.list.Load(), port})
	return attempts.With(ctx, func(t *attempts.Terms) { t.Pin = pin })
}

// Send sends the request with the newest suitable transport in the context of a check.
func (r Request) Send(ctx context.Context) error {
	via, _ := ctx.Value(routeKey{}).(route)
	if via.transports == nil {
		return ErrNoTransport
	}
	r.Port = via.port
	for _, send := range *via.transports {
		if err := send(ctx, r); !errors.Is(err, ErrNoTransport) {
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
