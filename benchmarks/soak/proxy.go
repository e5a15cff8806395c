package main

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// proxyFault is the fault that a proxy injects into connections.
type proxyFault struct {
	delay  time.Duration // of every chunk, in each direction
	reset  float64       // probability that a chunk resets its connection
	stall  bool          // forward nothing
	refuse bool          // reset all new and existing connections
}

// proxy is a TCP proxy between the clients and a server.
type proxy struct {
	listener net.Listener
	target   string
	work     sync.WaitGroup

	mu      sync.Mutex
	rng     *rand.Rand
	fault   proxyFault
	changed chan struct{} // closed when the fault changes
	open    map[net.Conn]struct{}
	closed  bool
}

func newProxy(target string, seed uint64) (*proxy, error) {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: l, target: target, rng: rand.New(rand.NewPCG(seed, 2)), changed: make(chan struct{}), open: map[net.Conn]struct{}{}}
	p.work.Go(p.serve)
	return p, nil
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

// set replaces the fault.
func (p *proxy) set(t proxyFault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = t
	close(p.changed)
	p.changed = make(chan struct{})
	if t.refuse {
		p.breakAll()
	}
}

// breakAll resets all connections.
func (p *proxy) breakAll() {
	for c := range p.open {
		reset(c)
	}
	clear(p.open)
}

func reset(c net.Conn) {
	if c, ok := c.(*net.TCPConn); ok {
		_ = c.SetLinger(0)
	}
	_ = c.Close()
}

func (p *proxy) serve() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.work.Go(func() { p.join(c) })
	}
}

// join connects a client to the server until either side closes.
func (p *proxy) join(client net.Conn) {
	if !p.track(client) {
		return
	}
	defer p.forget(client)
	server, err := (&net.Dialer{Timeout: time.Second}).DialContext(context.Background(), "tcp", p.target)
	if err != nil || !p.track(server) {
		return
	}
	defer p.forget(server)
	ended := make(chan struct{})
	var once sync.Once
	end := func() { once.Do(func() { close(ended) }) }
	var copying sync.WaitGroup
	for _, direction := range [][2]net.Conn{{client, server}, {server, client}} {
		copying.Go(func() {
			defer end()
			p.copy(direction[1], direction[0], ended)
		})
	}
	<-ended
	_ = client.Close()
	_ = server.Close()
	copying.Wait()
}

// copy forwards data in chunks.
func (p *proxy) copy(to, from net.Conn, ended <-chan struct{}) {
	b := make([]byte, 4<<10)
	for {
		n, err := from.Read(b)
		if n > 0 {
			if !p.pass(ended) {
				reset(to)
				reset(from)
				return
			}
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				reset(to)
			}
			return
		}
	}
}

// pass waits until a chunk may be forwarded. It returns false if the connection must be reset.
func (p *proxy) pass(ended <-chan struct{}) bool {
	p.mu.Lock()
	t, changed := p.fault, p.changed
	broken := t.reset > 0 && p.rng.Float64() < t.reset
	p.mu.Unlock()
	for t.stall {
		select {
		case <-changed:
		case <-ended:
			return false
		}
		p.mu.Lock()
		t, changed = p.fault, p.changed
		p.mu.Unlock()
	}
	if t.delay > 0 && !broken {
		wait := time.NewTimer(t.delay)
		defer wait.Stop()
		select {
		case <-wait.C:
		case <-ended:
		}
	}
	return !broken
}

// track registers a connection. If the proxy refuses connections, it resets it and returns false.
func (p *proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.fault.refuse {
		reset(c)
		return false
	}
	p.open[c] = struct{}{}
	return true
}

func (p *proxy) forget(c net.Conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

// close closes all connections and waits for the proxy's goroutines.
func (p *proxy) close() {
	p.mu.Lock()
	p.closed = true
	p.fault = proxyFault{}
	close(p.changed)
	p.changed = make(chan struct{})
	p.breakAll()
	p.mu.Unlock()
	_ = p.listener.Close()
	p.work.Wait()
}
