// Package testserver provides fake servers for tests: HTTP/2 servers that refuse streams, and
// listeners and certificates for fake pods.
package testserver

import (
	"fmt"
	"net"
	"testing"
)

// Listen listens on one port of n loopback addresses, as the pods of a service do. It skips the
// test where the system has only one such address.
func Listen(tb testing.TB, n int) (listeners []net.Listener, ips []string, port int) {
	tb.Helper()
	for range 10 { // the port may be in use at another address
		listeners = nil
		ips = nil
		port = 0
		for i := range n {
			ip := fmt.Sprintf("127.0.0.%d", i+2)
			l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", fmt.Sprintf("%s:%d", ip, port))
			if err != nil && i == 0 {
				tb.Skipf("needs more loopback addresses than this system has: %v", err)
			}
			if err != nil {
				break
			}
			port = l.Addr().(*net.TCPAddr).Port
			listeners = append(listeners, l)
			ips = append(ips, ip)
		}
		if len(listeners) == n {
			return listeners, ips, port
		}
		for _, l := range listeners {
			_ = l.Close()
		}
	}
	tb.Fatalf("no port is free at %d addresses", n)
	return nil, nil, 0
}
