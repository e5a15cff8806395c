package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
)

// Host appears to its programs as a separate machine.
type Host struct {
	IP4, IP6 netip.Addr // at least one is required
	Domain   string     // DNS search domain; defaults to the constant Domain

	// MTU is the MTU of the host's interface, 1500 by default. PathMTU is the MTU of the link
	// behind it, which the host does not know: larger packets are dropped silently.
	MTU, PathMTU int

	Far bool // plugged into the far switch: see Network.Distance

	t    *thread
	net  *Network
	link string // name of its interface at the switch
}

// Add creates a host and connects it to the network.
func (n *Network) Add(h *Host) (err error) {
	h.net = n
	if h.t, err = newThread(); err != nil {
		return err
	}
	n.mu.Lock()
	n.links++
	h.link = "host" + strconv.Itoa(n.links)
	n.hosts = append(n.hosts, h)
	n.mu.Unlock()

	mtu := cmp.Or(h.MTU, 1500)
	bridge := "br0"
	if h.Far {
		bridge = "far"
	}
	err = n.sw.ip(
		fmt.Sprintf("link add %s mtu %d type veth peer name eth0 mtu %d netns %s", h.link, cmp.Or(h.PathMTU, mtu), mtu, h.t.net),
		fmt.Sprintf("link set %s master %s up", h.link, bridge))
	if err != nil {
		return err
	}
	// Without nodad, an IPv6 address is unusable for the first second. The default routes lead
	// nowhere, but programs use them to determine their own address.
	lines := []string{"link set lo up", "link set eth0 up"}
	server := DNS6
	if h.IP6.IsValid() {
		lines = append(lines, fmt.Sprintf("addr add %s/64 dev eth0 nodad", h.IP6), "route add default via fe80::1 dev eth0")
	}
	if h.IP4.IsValid() {
		lines = append(lines, fmt.Sprintf("addr add %s/16 dev eth0", h.IP4), "route add default via 10.77.0.1")
		server = DNS
	}
	if err := h.t.ip(lines...); err != nil {
		return err
	}
	file, err := n.resolvConf(h, server)
	if err != nil {
		return err
	}
	return h.t.do(func() error { return replaceFile("/etc/resolv.conf", file) })
}

// Start starts a program on the host, with the given hostname. Removing the host kills the program.
func (h *Host) Start(cmd *exec.Cmd, hostname string) error {
	cmd.SysProcAttr = processAttributes()
	return h.t.do(func() error { return errors.Join(setHostname(hostname), cmd.Start()) })
}

// Listen opens a TCP listener of this process on the host.
func (h *Host) Listen(addr netip.AddrPort) (l net.Listener, err error) {
	return l, h.t.do(func() (err error) {
		l, err = new(net.ListenConfig).Listen(context.Background(), "tcp", addr.String())
		return err
	})
}

// ListenPacket opens a UDP socket of this process on the host.
func (h *Host) ListenPacket(addr netip.AddrPort) (c net.PacketConn, err error) {
	return c, h.t.do(func() (err error) {
		c, err = new(net.ListenConfig).ListenPacket(context.Background(), "udp", addr.String())
		return err
	})
}

// Filter replaces the host's nftables rules for incoming packets. Without rules, all are accepted.
func (h *Host) Filter(rules ...string) error {
	_, err := h.t.run(chain("input", rules), "nft", "-f", "-")
	return err
}

// FilterOutput is like Filter, for outgoing packets.
func (h *Host) FilterOutput(rules ...string) error {
	_, err := h.t.run(chain("output", rules), "nft", "-f", "-")
	return err
}

// chain returns an nft script that replaces the rules of a hook, in a separate table.
func chain(hook string, rules []string) string {
	return fmt.Sprintf("table inet %[1]s {}\nflush table inet %[1]s\ntable inet %[1]s {\nchain %[1]s {\ntype filter hook %[1]s priority 0\n%s\n}\n}\n",
		hook, strings.Join(rules, "\n"))
}

// CountOversized starts counting the datagrams of more than size bytes that the host sends to port.
func (h *Host) CountOversized(port, size int) error {
	const header = 8
	return h.FilterOutput(fmt.Sprintf("udp dport %d udp length > %d counter", port, size+header))
}

// Oversized returns the count that CountOversized started.
func (h *Host) Oversized() (n int, err error) {
	text, err := h.t.run("", "nft", "list", "table", "inet", "output")
	if err != nil {
		return 0, err
	}
	_, count, _ := strings.Cut(text, "counter packets ")
	_, err = fmt.Sscan(count, &n)
	return n, err
}

// Unplug disconnects the host without notifying its peers, like a power failure.
func (h *Host) Unplug() error { return h.net.sw.ip("link set " + h.link + " down") }

func (h *Host) close() { h.t.close() }
