package world

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Path is a TCP proxy between one member and a server, which forwards nothing while it is broken.
// Like TCP retransmission, it delivers the held data later, unless the sender has closed the
// connection.
type Path struct {
	Addr       string
	to         string
	broken     func() bool
	made       atomic.Int64 // number of connections so far
	blackholed atomic.Int64 // connections up to this number forward nothing

	listener net.Listener
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// NewPath starts a path to an address.
func NewPath(to string, broken func() bool) (*Path, error) {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Path{Addr: l.Addr().String(), to: to, broken: broken, listener: l, cancel: cancel}
	p.running.Go(func() { p.accept(ctx) })
	return p, nil
}

// Blackhole makes the existing connections stop forwarding. New connections are not affected.
func (p *Path) Blackhole() { p.blackholed.Store(p.made.Load()) }

// Close closes the proxy and all its connections.
func (p *Path) Close() {
	p.cancel()
	_ = p.listener.Close()
	p.running.Wait()
}

func (p *Path) accept(ctx context.Context) {
	for {
		in, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() { p.join(ctx, in) })
	}
}

// join copies in both directions until one side closes.
func (p *Path) join(ctx context.Context, in net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.to)
	if err != nil {
		_ = in.Close()
		return
	}
	stop := context.AfterFunc(ctx, func() { _ = in.Close(); _ = out.Close() })
	defer stop()
	n := p.made.Add(1)
	broken := func() bool { return n <= p.blackholed.Load() || p.broken() }
	var copying sync.WaitGroup
	for _, direction := range [][2]net.Conn{{in, out}, {out, in}} {
		held, gone := make(chan []byte, 256), make(chan struct{})
		copying.Go(func() { defer close(held); defer close(gone); read(ctx, direction[0], held) })
		copying.Go(func() { defer cancel(); write(ctx, direction[1], held, gone, broken) })
	}
	copying.Wait()
}

// read keeps reading while the path is broken, to detect that the sender has closed.
func read(ctx context.Context, from net.Conn, held chan<- []byte) {
	for {
		b := make([]byte, 4096)
		n, err := from.Read(b)
		if err != nil {
			return
		}
		select {
		case held <- b[:n]:
		case <-ctx.Done():
			return
		}
	}
}

func write(ctx context.Context, to net.Conn, held <-chan []byte, gone <-chan struct{}, broken func() bool) {
	for b := range held {
		for broken() {
			select {
			case <-time.After(20 * time.Millisecond):
			case <-gone:
				return
			case <-ctx.Done():
				return
			}
		}
		if _, err := to.Write(b); err != nil {
			return
		}
	}
}
