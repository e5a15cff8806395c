package combinations

import (
	"context"
	"math"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// uploadBuffer is how much a connection takes from a client before a write blocks.
const uploadBuffer = 128 << 10

var clientAddr = net.TCPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:50000"))

// A host is a net.Listener in memory that can refuse connections or drop their packets.
type host struct {
	addr     *net.TCPAddr
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once

	mu    sync.Mutex
	fault fault          // noFault, refusing or dropping
	open  map[*conn]bool // the ends of the clients and of the server
}

func newHost(addr string) *host {
	return &host{
		addr:     net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)),
		incoming: make(chan net.Conn, 4096),
		closed:   make(chan struct{}),
		open:     map[*conn]bool{},
	}
}

func (h *host) Addr() net.Addr { return h.addr }

func (h *host) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// setFault begins or ends a fault. A host that stops dropping packets has restarted, so it resets its
// old connections.
func (h *host) setFault(f fault) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fault = f
	if f == dropping {
		h.eachPipe((*pipe).dropPackets)
	} else {
		h.eachPipe((*pipe).reset)
	}
}

func (h *host) resetConnections() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.eachPipe((*pipe).reset)
}

// eachPipe calls f with both directions of all connections. The caller holds h.mu.
func (h *host) eachPipe(f func(*pipe)) {
	for c := range h.open {
		f(c.in)
		f(c.out)
	}
}

func (h *host) forget(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.open, c)
}

// openClients returns the number of connections that their clients have not closed.
func (h *host) openClients() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for c := range h.open {
		if c.local == clientAddr {
			n++
		}
	}
	return n
}

func (h *host) dial(ctx context.Context) (net.Conn, error) {
	dialError := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Addr: h.addr, Err: err} }
	for range 30 { // The kernel repeats a lost SYN.
		if err := ctx.Err(); err != nil {
			return nil, dialError(err)
		}
		switch c, f := h.connect(); f {
		case noFault:
			return c, nil
		case refusing:
			return nil, dialError(os.NewSyscallError("connect", syscall.ECONNREFUSED))
		}
		sleep(ctx, time.Second)
	}
	return nil, dialError(os.ErrDeadlineExceeded)
}

// connect returns the client's end of a new connection, or the fault that prevents one.
func (h *host) connect() (*conn, fault) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fault != noFault {
		return nil, h.fault
	}
	up, down := newPipe(uploadBuffer), newPipe(math.MaxInt)
	clientEnd := &conn{host: h, in: down, out: up, local: clientAddr, remote: h.addr}
	serverEnd := &conn{host: h, in: up, out: down, local: h.addr, remote: clientAddr}
	h.open[clientEnd] = true
	h.open[serverEnd] = true
	h.incoming <- serverEnd
	return clientEnd, noFault
}
