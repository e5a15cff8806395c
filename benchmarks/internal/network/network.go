// Package network builds virtual hosts from Linux namespaces, and an isolated network between them.
// Each host has its own addresses, resolver configuration and firewall.
//
// A host is an OS thread that exits with the host. The main thread cannot exit, so a program must
// keep it from becoming a host by calling runtime.LockOSThread in main.
package network

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// Domain is the default DNS search domain of the hosts.
const Domain = "prod.svc.cluster.local"

// DNS is the address of the hosts' name server. An IPv6-only host uses DNS6.
var (
	DNS  = netip.MustParseAddr("10.77.0.2")
	DNS6 = netip.MustParseAddr("fd77::2")
)

// Missing returns an error if this machine lacks a prerequisite for creating a network.
func Missing() error {
	for _, program := range []struct{ name, from string }{{"ip", "iproute2"}, {"nft", "nftables"}} {
		if _, err := exec.LookPath(program.name); err != nil {
			return fmt.Errorf("%s is not installed (Debian's package %s)", program.name, program.from)
		}
	}
	n, err := New()
	if err != nil {
		if errors.Is(err, os.ErrPermission) {
			return fmt.Errorf("%w; run it as root, in a container with the capability SYS_ADMIN", err)
		}
		return err
	}
	defer n.Close()
	h := &Host{IP4: netip.MustParseAddr("10.77.0.3")}
	if err := n.Add(h); err != nil {
		return err
	}
	return h.Filter("udp dport 1 drop")
}

// Network is a switch in its own namespace, and the hosts that are connected to it.
type Network struct {
	sw  *thread
	dir string // the hosts' resolv.conf files

	mu    sync.Mutex
	hosts []*Host
	links int
	far   *delayLine
}

// New makes a network without hosts.
func New() (*Network, error) {
	dir, err := os.MkdirTemp("", "hosts-")
	if err != nil {
		return nil, err
	}
	n := &Network{dir: dir}
	if n.sw, err = newThread(); err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	err = n.sw.ip("link set lo up", "link add br0 type bridge forward_delay 0", "link set br0 up")
	if err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Close kills all programs on the hosts, and removes the hosts and the network.
func (n *Network) Close() {
	n.mu.Lock()
	hosts := n.hosts
	n.hosts = nil
	n.mu.Unlock()
	for _, h := range hosts {
		h.close()
	}
	if n.far != nil {
		n.far.close()
	}
	n.sw.close()
	_ = os.RemoveAll(n.dir)
}

// resolvConf writes a resolv.conf like that of a Kubernetes pod, and returns its path.
func (n *Network) resolvConf(h *Host, server netip.Addr) (string, error) {
	file := filepath.Join(n.dir, h.link) // one per host, so that no file changes while it is in use
	text := fmt.Sprintf("nameserver %s\nsearch %s svc.cluster.local cluster.local\noptions ndots:5\n", server, cmp.Or(h.Domain, Domain))
	return file, os.WriteFile(file, []byte(text), 0o644)
}
