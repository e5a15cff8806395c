package network

import (
	"bytes"
	"context"
	"errors"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	metrics "github.com/hashicorp/go-metrics"
	"github.com/hashicorp/memberlist"
)

const (
	maxDatagram   = 64 << 10
	receiveBuffer = 2 << 20                // holds the reports of a large cluster while the process is paused
	errorBackoff  = 100 * time.Millisecond // after a socket error, such as a lack of file descriptors
)

// SocketTransport is a memberlist.Transport over one TCP and one UDP socket. It replaces
// memberlist.NetTransport, which allocates 64 KiB for each datagram that it receives.
type SocketTransport struct {
	tcp *net.TCPListener
	udp *net.UDPConn
	log *log.Logger

	packets chan *memberlist.Packet
	streams chan net.Conn

	closed  chan struct{}
	closing sync.Once
	readers sync.WaitGroup
}

func listen(host string, port int, logger *log.Logger) (*SocketTransport, error) {
	ip := net.ParseIP(host)
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: tcp.Addr().(*net.TCPAddr).Port})
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	for size := receiveBuffer; size >= maxDatagram; size /= 2 { // Some systems refuse a size instead of capping it.
		if err := udp.SetReadBuffer(size); err == nil {
			break
		}
	}
	t := &SocketTransport{
		tcp: tcp, udp: udp, log: logger,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), closed: make(chan struct{}),
	}
	buffer := make([]byte, maxDatagram)
	t.readers.Go(func() { t.repeat("reading UDP packet", func() error { return t.receive(buffer) }) })
	t.readers.Go(func() { t.repeat("accepting TCP connection", t.accept) })
	return t, nil
}

// repeat calls read until its socket is closed. It logs errors in memberlist's words.
func (t *SocketTransport) repeat(action string, read func() error) {
	for {
		err := read()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.log.Printf("[ERR] memberlist: Error %s: %v", action, err)
			time.Sleep(errorBackoff)
		}
	}
}

func (t *SocketTransport) receive(buffer []byte) error {
	n, from, err := t.udp.ReadFrom(buffer)
	if err != nil {
		return err
	}
	if n == 0 {
		return nil // memberlist expects at least the type of a message.
	}
	metrics.IncrCounter([]string{"memberlist", "udp", "received"}, float32(n)) // memberlist counts the sent bytes.
	select {
	case t.packets <- &memberlist.Packet{Buf: bytes.Clone(buffer[:n]), From: from, Timestamp: time.Now()}:
	case <-t.closed:
	}
	return nil
}

func (t *SocketTransport) accept() error {
	conn, err := t.tcp.Accept()
	if err != nil {
		return err
	}
	select {
	case t.streams <- conn:
		return nil
	case <-t.closed:
		return conn.Close()
	}
}

// FinalAdvertiseAddr implements memberlist.Transport. The member must have chosen its address.
func (*SocketTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	addr, err := netip.ParseAddr(ip)
	return addr.Unmap().AsSlice(), port, err
}

// WriteTo implements memberlist.Transport.
func (t *SocketTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteToUDPAddrPort(b, to)
	return time.Now(), err
}

// DialTimeout implements memberlist.Transport.
func (*SocketTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return (&net.Dialer{Timeout: timeout}).DialContext(context.Background(), "tcp", addr)
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *SocketTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *SocketTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// PacketCh implements memberlist.Transport.
func (t *SocketTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *SocketTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *SocketTransport) Shutdown() (err error) {
	t.closing.Do(func() {
		close(t.closed)
		err = errors.Join(t.tcp.Close(), t.udp.Close())
	})
	t.readers.Wait()
	return err
}
