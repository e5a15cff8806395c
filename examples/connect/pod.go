package main

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// network opens the connections of the example. The tests replace it, to run in virtual time.
type network struct {
	listen func(ctx context.Context, network, addr string) (net.Listener, error)
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
}

var sockets = network{listen: new(net.ListenConfig).Listen, dial: new(net.Dialer).DialContext}

// transport returns a base transport that reaches the pods.
func (n network) transport() *http.Transport {
	return &http.Transport{DialContext: n.dial, Protocols: unencryptedHTTP2()}
}

func unencryptedHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// pod is one server of the service.
type pod struct {
	network     network
	handler     http.Handler
	unavailable atomic.Bool

	addr   string
	server *http.Server
}

// start listens at the pod's address, or at a free port if it has none yet.
func (p *pod) start(ctx context.Context) error {
	if p.addr == "" {
		p.addr = "127.0.0.1:0"
	}
	listener, err := p.network.listen(ctx, "tcp", p.addr)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: p.handler, Protocols: unencryptedHTTP2()}
	go func() { _ = server.Serve(listener) }() // It ends with ErrServerClosed.
	p.addr, p.server = listener.Addr().String(), server
	return nil
}

// restart lets the pod finish its calls, and has it refuse connections for the given time.
func (p *pod) restart(ctx context.Context, downtime time.Duration) error {
	if err := p.server.Shutdown(ctx); err != nil {
		return err
	}
	time.Sleep(downtime)
	return p.start(ctx)
}

func (p *pod) stop() { _ = p.server.Close() }
