package main

import (
	"context"
	"net"
	"net/http"

	"google.golang.org/grpc/test/bufconn"
)

// memory is a network that works in virtual time. It holds the listeners by address.
type memory map[string]*bufconn.Listener

type listener struct {
	*bufconn.Listener
	addr net.Addr
}

func (l listener) Addr() net.Addr { return l.addr }

func (m memory) listen(context.Context) (net.Listener, error) {
	l := listener{bufconn.Listen(1024), &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 + len(m)}}
	m[l.addr.String()] = l.Listener
	return l, nil
}

func (m memory) transport() *http.Transport {
	t := loopback{}.transport()
	t.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) { return m[addr].DialContext(ctx) }
	return t
}
