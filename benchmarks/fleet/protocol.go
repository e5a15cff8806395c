package main

import (
	"context"

	"github.com/murmuration-go/murmuration/failover"
)

// A caller makes the call whose ID is in the context. It is safe for concurrent use.
type caller func(context.Context) error

// A protocol is the client side of HTTP or gRPC.
type protocol struct {
	name  string
	title string // for tables and charts

	// connect creates a caller with its own connections, and a function that closes them. The calls
	// go through g. If g is nil, each call is a single attempt.
	connect func(s *server, g *failover.Group) (caller, func(), error)

	// retryable reports whether Murmuration's defaults would retry an attempt that failed with err.
	retryable func(err error) bool
}

func (p protocol) String() string { return p.name }

var protocols = []protocol{
	{"http", "HTTP", connectHTTP, retryableHTTP},
	{"grpc", "gRPC", connectGRPC, retryableGRPC},
}
