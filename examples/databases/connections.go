package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
)

// connections dials the connections of a client, and can close them directly. Closing them through
// the pool is too slow: the pool first performs a shutdown handshake with the server. pgx waits up
// to 15 s for it, and the connection occupies a slot of the pool in the meantime.
type connections struct {
	dial func(ctx context.Context, network, addr string) (net.Conn, error) // nil selects net.Dialer

	mu   sync.Mutex
	open map[*connection]bool
}

type connection struct {
	net.Conn
	owner *connections
}

// Dial opens a connection.
func (c *connections) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := c.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[*connection]bool{}
	}
	tracked := &connection{conn, c}
	c.open[tracked] = true
	return tracked, nil
}

// Close closes all connections. In-flight calls fail, and are retried on new connections.
func (c *connections) Close() {
	c.mu.Lock()
	all := c.open
	c.open = nil
	c.mu.Unlock()
	for conn := range all {
		_ = conn.Conn.Close()
	}
}

// Close closes a single connection.
func (c *connection) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.open, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// SyscallConn implements syscall.Conn, which drivers use to check that a connection is still open.
func (c *connection) SyscallConn() (syscall.RawConn, error) {
	if s, ok := c.Conn.(syscall.Conn); ok {
		return s.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
