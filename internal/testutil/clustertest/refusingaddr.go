package clustertest

import (
	"net"
	"testing"
)

// RefusingAddr returns a loopback address that refuses connections until the test ends. The test
// may listen there itself. The system does not reassign the port, since a connection that was
// accepted on it stays open.
func RefusingAddr(t testing.TB) string {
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
