package world

import (
	"context"
	"net/http"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Relay is an always healthy replica of an intermediate tier. For each request it calls the next
// tier once, with the request's context, and fails if that call fails.
type Relay struct {
	URL, Addr string
	close     func()
}

// Own is the path of the requests that a relay serves without a downstream call.
const Own = "own"

// NewRelay starts a relay on loopback, with the given HTTP middleware or gRPC options.
func NewRelay(overGRPC bool, around func(http.Handler) http.Handler, options []grpc.ServerOption, next func(context.Context) error) (*Relay, error) {
	s := &testbed.Server{GRPC: overGRPC, Middleware: around, GRPCOptions: options}
	s.Handler = func(ctx context.Context, path string) error {
		if path == Own {
			return nil
		}
		return next(ctx)
	}
	err := s.Start(context.Background())
	return &Relay{URL: "http://" + s.Addr, Addr: s.Addr, close: s.Close}, err
}

// Close stops the relay and aborts its in-flight requests.
func (r *Relay) Close() { r.close() }
