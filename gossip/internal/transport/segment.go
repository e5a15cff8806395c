//go:build linux || darwin

package transport

import "syscall"

// smallSegments clamps the maximum segment size of a TCP connection, in both directions, to one
// that every path can carry. Some paths, such as tunnels, silently drop larger packets. Small
// datagrams get through, but joins and state exchanges would fail. Errors are ignored, since the
// option is unnecessary on other paths.
func smallSegments(_, _ string, c syscall.RawConn) error {
	const segment = 576 - 20 - 20 // the minimum IPv4 datagram minus the headers; IPv6 allows more
	_ = c.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, segment) })
	return nil
}
