package clustertest

import (
	"net"
	"testing"
)

// Nobody returns an address on loopback that refuses connections until the test ends, or listens there itself. The port of a listener
// that has merely been closed could be given to a test that runs in parallel, so a connection that it has accepted stays open.
func Nobody(t testing.TB) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	keep := func(c net.Conn, err error) {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
	}
	keep(new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String()))
	keep(l.Accept())
	return l.Addr().String()
}
