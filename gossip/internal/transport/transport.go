// Package transport wraps memberlist's network transport with a cluster-name filter, traffic
// counters, reachability tracking and prompt shutdown.
package transport

import (
	"context"
	"errors"
	"log"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/reachability"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

// Transport wraps the transport that memberlist would use. It drops and counts packets from other
// clusters. When the member closes, it ends dials and closes every connection that is still open;
// memberlist would leave them to their timeouts.
type Transport struct {
	inner memberlist.Transport
	label string
	// onPacket is called with every packet of this cluster. It may be nil.
	onPacket func(from netip.AddrPort, packet []byte)
	ctx      context.Context //nolint:containedctx // ends dials when the member closes; it belongs to no request
	end      context.CancelFunc

	packets chan *memberlist.Packet
	streams chan net.Conn
	stop    chan struct{} // ends the pump
	done    sync.WaitGroup

	packetsIn, packetsOut, bytesIn, bytesOut, foreign atomic.Uint64

	received atomic.Bool // a packet of this cluster has arrived

	// Paths records which packets and connections succeed or fail.
	Paths reachability.Tracker

	mu     sync.Mutex
	closed bool
	open   map[*trackedConn]struct{}
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// Open listens on host and port, and returns the bound port, since port 0 picks a free one. It
// opens sockets unless ctx carries another network.Opener.
func Open(ctx context.Context, label, host string, port uint16, onPacket func(netip.AddrPort, []byte), logger *log.Logger) (*Transport, uint16, error) {
	inner, bound, err := network.Open(ctx, host, int(port), logger)
	if err != nil {
		return nil, 0, err
	}
	t := &Transport{
		inner:    inner,
		label:    label,
		onPacket: onPacket,
		packets:  make(chan *memberlist.Packet, 64),
		streams:  make(chan net.Conn),
		stop:     make(chan struct{}),
		open:     map[*trackedConn]struct{}{},
	}
	t.ctx, t.end = context.WithCancel(context.Background())
	t.done.Go(t.pump)
	return t, uint16(bound), nil
}

// pump forwards incoming packets and connections. After ctx has ended it drops them, until the
// inner transport has shut down. It must keep reading until then, because the inner transport may
// block on delivering its last packet.
func (t *Transport) pump() {
	for {
		select {
		case p := <-t.inner.PacketCh():
			t.packetsIn.Add(1)
			t.bytesIn.Add(uint64(len(p.Buf)))
			content, label, err := memberlist.RemoveLabelHeaderFromPacket(p.Buf)
			if err != nil || label != t.label { // from another cluster, or without a cluster name
				t.foreign.Add(1)
				continue
			}
			t.received.Store(true)
			from := addrOf(p.From)
			t.Paths.Received(clock.Now(), from)
			if t.onPacket != nil {
				t.onPacket(from, content)
			}
			select {
			case t.packets <- p:
			case <-t.ctx.Done():
			}
		case c := <-t.inner.StreamCh():
			select {
			case t.streams <- &inboundConn{Conn: t.track(c), t: t}:
			case <-t.ctx.Done():
				_ = c.Close()
			}
		case <-t.stop:
			return
		}
	}
}

// HasReceived reports whether a packet of this cluster has arrived since Open.
func (t *Transport) HasReceived() bool { return t.received.Load() }

// Sockets reports whether the transport uses real sockets.
func (t *Transport) Sockets() bool {
	_, ok := t.inner.(*network.SocketTransport)
	return ok
}

// PacketCh implements memberlist.Transport.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *Transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	return t.inner.FinalAdvertiseAddr(ip, port)
}

// WriteTo implements memberlist.Transport.
func (t *Transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *Transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	t.packetsOut.Add(1)
	t.bytesOut.Add(uint64(len(b)))
	return t.inner.WriteTo(b, a.Addr)
}

// DialTimeout implements memberlist.Transport.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *Transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	c, err := t.dial(a, timeout)
	if to, bad := netip.ParseAddrPort(a.Addr); bad == nil && t.ctx.Err() == nil {
		t.Paths.Dialled(clock.Now(), to, err)
	}
	if err != nil {
		return nil, err
	}
	return t.track(c), nil
}

func (t *Transport) dial(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.Sockets() {
		d := net.Dialer{Timeout: timeout, Control: smallSegments}
		return d.DialContext(t.ctx, "tcp", a.Addr)
	}
	return t.inner.DialTimeout(a.Addr, timeout)
}

func addrOf(a net.Addr) netip.AddrPort {
	if u, ok := a.(*net.UDPAddr); ok {
		p := u.AddrPort()
		return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
	}
	p, _ := netip.ParseAddrPort(a.String())
	return p
}

// Shutdown closes the sockets and all connections, and waits until pump has ended.
func (t *Transport) Shutdown() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return nil
	}
	t.closed = true
	open := t.open
	t.open = nil
	t.mu.Unlock()

	t.end()
	var errs []error
	for c := range open {
		if err := c.Conn.Close(); !errors.Is(err, net.ErrClosed) { // its user may just have closed it
			errs = append(errs, err)
		}
	}
	errs = append(errs, t.inner.Shutdown())
	close(t.stop)
	t.done.Wait()
	return errors.Join(errs...)
}

// trackedConn is a connection that Shutdown closes if it is still open.
type trackedConn struct {
	net.Conn
	t *Transport
}

func (t *Transport) track(c net.Conn) net.Conn {
	tc := &trackedConn{c, t}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		_ = c.Close()
	} else {
		t.open[tc] = struct{}{}
	}
	return tc
}

func (c *trackedConn) Close() error {
	c.t.mu.Lock()
	delete(c.t.open, c)
	c.t.mu.Unlock()
	return c.Conn.Close()
}

// inboundConn is a connection that another host has opened. It starts with the name of that host's
// cluster. A connection that is closed before the name arrives is not counted as foreign: it may
// come from a member that has just crashed, or from a port check.
type inboundConn struct {
	net.Conn
	t         *Transport
	head      []byte // what has arrived so far, until it contains the cluster's name
	labelRead bool   // the name has been read
}

// maxLabelHeader is the longest header with a cluster's name: two bytes and the name.
const maxLabelHeader = 2 + memberlist.LabelMaxSize

func (c *inboundConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.labelRead || n <= 0 {
		return n, err
	}
	c.head = append(c.head, b[:min(n, maxLabelHeader)]...)
	_, label, part := memberlist.RemoveLabelHeaderFromPacket(c.head)
	if part != nil && len(c.head) < maxLabelHeader {
		return n, err
	}
	c.labelRead = true
	if label != c.t.label {
		c.t.foreign.Add(1)
	}
	c.head = nil
	return n, err
}

// Traffic counts the traffic since Open, including memberlist's own messages.
type Traffic struct {
	PacketsIn, PacketsOut uint64
	BytesIn, BytesOut     uint64
	Foreign               uint64 // packets and connections that named another cluster, or none
	Connections           int    // connections that are currently open
}

// Traffic returns the counts so far.
func (t *Transport) Traffic() Traffic {
	t.mu.Lock()
	open := len(t.open)
	t.mu.Unlock()
	return Traffic{
		PacketsIn: t.packetsIn.Load(), PacketsOut: t.packetsOut.Load(), BytesIn: t.bytesIn.Load(), BytesOut: t.bytesOut.Load(),
		Foreign: t.foreign.Load(), Connections: open,
	}
}
