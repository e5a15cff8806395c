// Package network opens the transports over which members gossip. Tests, examples and the incident
// lab can replace the sockets with a simulated network that loses or delays messages, or partitions
// the members. Users of the library cannot, since the guarantees that hold over sockets may not
// hold over other transports.
package network

import (
	"context"
	"log"
	"net"

	"github.com/hashicorp/memberlist"
)

// DefaultBind is where a member listens if gossip.Config.Bind is empty: port 7960, TCP and UDP, on all
// interfaces. Since that is beyond loopback, it requires Keys or AllowPlaintext.
const DefaultBind = ":7960"

// Opener opens a transport that listens on host and port, TCP and UDP. It also returns the port.
// An empty host means all interfaces, and port 0 means any free port.
type Opener func(host string, port int, logger *log.Logger) (memberlist.Transport, int, error)

type key struct{}

// With returns a context that makes members that join with it use open for their transport.
func With(ctx context.Context, open Opener) context.Context {
	return context.WithValue(ctx, key{}, open)
}

// Open opens a transport with the Opener that With has stored in the context, or with Sockets if
// there is none.
func Open(ctx context.Context, host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
	if open, ok := ctx.Value(key{}).(Opener); ok {
		return open(host, port, logger)
	}
	return Sockets(host, port, logger)
}

// Sockets opens sockets. It is an Opener. For port 0 it tries up to ten times, since a port that is
// free for TCP may be in use for UDP.
func Sockets(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
	tries := 1
	if port == 0 {
		tries = 10
	}
	var err error
	for range tries {
		var t *SocketTransport
		t, err = listen(host, port, logger)
		if err == nil {
			return t, t.tcp.Addr().(*net.TCPAddr).Port, nil
		}
	}
	return nil, 0, err
}
