package main

import (
	"context"
	"net"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// network connects the clients to the servers. Tests in virtual time have one in memory.
type network interface {
	listen(ctx context.Context) (net.Listener, error)
	transport() *http.Transport
}

// loopback is the network of the demo.
type loopback struct{}

func (loopback) listen(ctx context.Context) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
}

func (loopback) transport() *http.Transport { return testbed.NewTransport(16) }
