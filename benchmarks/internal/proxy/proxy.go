// Package proxy provides a TCP proxy on loopback that delays, stalls and resets connections.
package proxy

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	readSize  = 4 << 10               // bytes
	maxHeld   = 1 << 20               // bytes in each direction of a stalled connection
	stallPoll = 20 * time.Millisecond // between two tests for the end of a stall
)

// A Fault is what a Proxy does to its connections. The zero value forwards everything.
type Fault struct {
	Delay  time.Duration // of every chunk, in each direction
	Reset  float64       // probability that a chunk resets its connection
	Refuse bool          // reset all new and existing connections

	// While Stall returns true, nothing is forwarded. Like TCP retransmission, the proxy delivers
	// the held data later, unless the sender has closed the connection. Stall may be nil.
	Stall func() bool
}

// Always is a Fault.Stall that lasts until the fault is replaced.
func Always() bool { return true }

// A Proxy forwards the connections to Addr to a server. Its methods are safe for concurrent use.
type Proxy struct {
	Addr string

	target   string
	listener net.Listener
	running  sync.WaitGroup

	mu     sync.Mutex
	random *rand.Rand
	fault  Fault
	open   map[net.Conn]bool // true if the connection is blackholed
}

// New starts a proxy to the target address. The seed selects the chunks that Fault.Reset affects.
func New(target string, seed uint64) (*Proxy, error) {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{Addr: l.Addr().String(), target: target, listener: l, random: rand.New(rand.NewPCG(seed, 2)), open: map[net.Conn]bool{}}
	p.running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.join(client) })
		}
	})
	return p, nil
}

// Set replaces the fault. It must not be called after Close.
func (p *Proxy) Set(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault = f; f.Refuse {
		for c := range p.open {
			reset(c)
		}
		clear(p.open)
	}
}

// Blackhole stalls the existing connections for good. New connections are not affected.
func (p *Proxy) Blackhole() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		p.open[c] = true
	}
}

// Close resets all connections, and waits for the proxy's goroutines.
func (p *Proxy) Close() {
	p.Set(Fault{Refuse: true})
	_ = p.listener.Close()
	p.running.Wait()
}

// join connects a client to the server until either side closes.
func (p *Proxy) join(client net.Conn) {
	if !p.track(client) {
		return
	}
	defer p.forget(client)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	server, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", p.target)
	if err != nil || !p.track(server) {
		return
	}
	defer p.forget(server)
	p.running.Go(func() { p.forward(ctx, server, client); cancel() })
	p.running.Go(func() { p.forward(ctx, client, server); cancel() })
	<-ctx.Done()
}

// forward copies one direction. It keeps reading in a stall, to detect that the sender has closed.
func (p *Proxy) forward(ctx context.Context, to, from net.Conn) {
	held := make(chan []byte, 1)
	sending, senderClosed := context.WithCancelCause(ctx)
	p.running.Go(func() { senderClosed(read(ctx, from, held)); close(held) })
	for chunk := range held {
		for p.stalled(from) {
			if testbed.Sleep(sending, stallPoll) != nil {
				return
			}
		}
		p.mu.Lock()
		delay, broken := p.fault.Delay, p.fault.Reset > 0 && p.random.Float64() < p.fault.Reset
		p.mu.Unlock()
		if broken {
			reset(to)
			reset(from)
			return
		}
		if delay > 0 && testbed.Sleep(ctx, delay) != nil {
			return
		}
		if _, err := to.Write(chunk); err != nil {
			return
		}
	}
	if ctx.Err() == nil && !errors.Is(context.Cause(sending), io.EOF) {
		reset(to)
	}
}

// read sends chunks to held, and returns the error that ends the stream. Like a socket's buffer,
// it joins what arrives while an earlier chunk waits, so that small writes share one Fault.Delay.
func read(ctx context.Context, from net.Conn, held chan []byte) error {
	buffer := make([]byte, readSize)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return err
		}
		var chunk []byte
		select {
		case chunk = <-held:
		default:
		}
		chunk = append(chunk, buffer[:n]...)
		held <- chunk // There is room, because this is the only sender.
		for len(chunk) >= maxHeld && len(held) > 0 {
			if err := testbed.Sleep(ctx, stallPoll); err != nil {
				return err
			}
		}
	}
}

func (p *Proxy) stalled(c net.Conn) bool {
	p.mu.Lock()
	blackholed, stall := p.open[c], p.fault.Stall
	p.mu.Unlock()
	return blackholed || stall != nil && stall()
}

// track registers a connection. If the proxy refuses connections, it resets it and returns false.
func (p *Proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault.Refuse {
		reset(c)
		return false
	}
	p.open[c] = false
	return true
}

func (p *Proxy) forget(c net.Conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

func reset(c net.Conn) {
	if c, ok := c.(*net.TCPConn); ok {
		_ = c.SetLinger(0)
	}
	_ = c.Close()
}
