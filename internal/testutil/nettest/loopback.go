package nettest

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// firstPort is below the ports that the kernel assigns, so a virtual port never has the address that
// clustertest.RefusingAddr returns.
const firstPort = 10_000

// OnLoopback is like InBubble, but its network behaves like a host's loopback interface: it loses no
// packets, and refuses connections to a port on which nothing listens. Listen, Dial, DialUDP,
// NewUnstartedServer and Client use that network if they get the test's TB, and sockets otherwise.
func OnLoopback(t *testing.T, test func(t testing.TB)) {
	t.Helper()
	if testenv.Slow() || manyTimersCrash {
		test(t)
		return
	}
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // The goroutines of memberlist end when they time out.
		n := NewVirtual(1)
		n.loss = 0
		test(&loopback{TB: t, net: n})
	})
}

// loopback is the TB of a test that OnLoopback runs in virtual time.
type loopback struct {
	testing.TB
	net   *Virtual
	ports atomic.Int64
}

func (l *loopback) Context() context.Context { return network.With(l.TB.Context(), l.open) }

func (l *loopback) open(host string, number int, logger *log.Logger) (memberlist.Transport, int, error) {
	if number == 0 {
		number = firstPort + int(l.ports.Add(1))
	}
	p, _, err := l.net.Open(host, number, logger)
	if err != nil {
		return nil, 0, err
	}
	return loopbackPort{p.(*port)}, number, nil
}

// openAny opens a free port.
func (l *loopback) openAny() loopbackPort {
	p, _, err := l.open("127.0.0.1", 0, nil)
	if err != nil {
		l.Fatal(err)
	}
	return p.(loopbackPort)
}

// loopbackPort is both a memberlist.Transport and a net.Listener.
type loopbackPort struct{ *port }

func (p loopbackPort) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return p.net.dialLoopback(addr)
}

func (p loopbackPort) Accept() (net.Conn, error) {
	select {
	case c := <-p.streams:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p loopbackPort) Addr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(p.addr))
}

func (p loopbackPort) Close() error { return p.Shutdown() }

func (n *Virtual) dialLoopback(addr string) (net.Conn, error) {
	to, latency, _ := n.route("", addr)
	if to == nil {
		return nil, errRefused
	}
	time.Sleep(latency)
	c, err := to.connect()
	if err != nil {
		return nil, err
	}
	return resettingConn{c}, nil
}

// resettingConn reports a write to a closed pipe as TCP reports a write to a peer that has hung up.
type resettingConn struct{ net.Conn }

func (c resettingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if errors.Is(err, io.ErrClosedPipe) {
		err = errors.New("write: connection reset by peer")
	}
	return n, err
}

// Listen listens for connections on a free loopback port. The caller must close the listener.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	if l, ok := t.(*loopback); ok {
		return l.openAny()
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Dial opens a connection to a loopback address.
func Dial(t testing.TB, addr string) (net.Conn, error) {
	if l, ok := t.(*loopback); ok {
		return l.net.dialLoopback(addr)
	}
	return new(net.Dialer).DialContext(t.Context(), "tcp", addr)
}

// DialUDP returns a writer that sends each write as a datagram to a loopback address.
func DialUDP(t testing.TB, addr string) (io.WriteCloser, error) {
	if l, ok := t.(*loopback); ok {
		return datagramWriter{l.openAny(), addr}, nil
	}
	return new(net.Dialer).DialContext(t.Context(), "udp", addr)
}

type datagramWriter struct {
	loopbackPort
	to string
}

func (w datagramWriter) Write(b []byte) (int, error) {
	_, err := w.WriteTo(b, w.to)
	return len(b), err
}

// NewUnstartedServer is like httptest.NewUnstartedServer, but listens with Listen and closes the
// server at the end of the test. Send requests to it with Client.
func NewUnstartedServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h}}
	t.Cleanup(s.Close)
	return s
}

// NewServer is like NewUnstartedServer, but also starts the server.
func NewServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := NewUnstartedServer(t, h)
	s.Start()
	return s
}

// Client returns an HTTP client that opens a connection with Dial for each request.
func Client(t testing.TB) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, addr string) (net.Conn, error) { return Dial(t, addr) },
	}}
}
