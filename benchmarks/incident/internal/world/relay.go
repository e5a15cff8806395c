package world

import (
	"context"
	"net/http"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Relay is a replica between two tiers of a chain. It is well all the time. For each
// request it calls the next tier once, with the context of the request, and fails if that fails.
type Relay struct {
	URL, Addr string
	close     func()
}

// Own is the path of the requests that a relay answers by itself.
const Own = "own"

// NewRelay starts a relay on loopback. Around and options are what the users of a library have
// around the handlers of such a server, over HTTP and gRPC.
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

// Close ends the relay and breaks off what it has under way.
func (r *Relay) Close() { r.close() }
