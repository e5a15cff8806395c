package gossip

import (
	"context"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/clockskew"
	"github.com/murmuration-go/murmuration/gossip/internal/reachability"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// pings implements memberlist.PingDelegate, which observes UDP probes.
type pings struct {
	*clockskew.Tracker
	paths *reachability.Tracker
}

// NotifyPingComplete is called when a member has acknowledged a UDP probe.
func (p pings) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	p.Tracker.NotifyPingComplete(other, rtt, payload)
	p.paths.ProbeAcked(clock.Now(), other.Name)
}

const (
	pathCheckInterval = 2 * time.Second // between two checks of the paths
	maxUnreachable    = 64              // the most paths that Health lists

	minMTUProbeInterval = 10 * time.Second // shortest time between two MTU probes
	maxMTUProbeInterval = 20 * time.Second // longest time between two MTU probes
)

// checkPaths detects broken paths between this member and others, and sets h.Unreachable. It logs
// when they break or work again, and returns a description of the problem, or "" if there is none.
func (w *watcher) checkPaths(now time.Duration, k *driverState, h *diagnostics.Health) string {
	if now-w.faultsAt >= pathCheckInterval {
		live := make([]reachability.Peer, 0, len(k.addrs))
		for _, m := range k.members {
			if a, err := netip.ParseAddrPort(m.Addr); err == nil && !m.Self {
				live = append(live, reachability.Peer{Name: m.Name, Addr: a})
			}
		}
		var again netip.AddrPort
		w.faults, again = w.c.transport.Paths.Faults(now, live)
		w.faultsAt = now
		if again.IsValid() {
			w.c.requestReconnect(again)
		}
	}
	h.Unreachable = append(h.Unreachable, w.faults[:min(len(w.faults), maxUnreachable)]...)
	problem := reachability.Describe(w.faults, len(k.addrs), w.c.advertisedAddr().Port())
	w.logTransition(&w.pathsLogged, problem != "", "gossip: traffic between this member and some others fails, so its breakers and retries may miss what those members see",
		"gossip: the traffic that failed between this member and others works again, or those members are gone", reasonAttr(problem)...)
	return problem
}

// probeMTU periodically sends a full-size gossip datagram to a random member, to detect MTU black
// holes. Some tunnels drop large datagrams without an error, while the small ones of failure
// detection still arrive. A fault is reported after two losses in a row, since one can be chance.
func (c *cluster) probeMTU(ctx context.Context) {
	var m diagnostics.Member
	for lost := 0; sleep(ctx, randomBetween(minMTUProbeInterval, maxMTUProbeInterval)); {
		if all := c.members(); lost == 0 {
			m = all[random.N(len(all))]
		}
		if m.Self {
			continue
		}
		fault, _ := c.probeUDP(ctx, m)
		if fault == nil || fault.Bytes == 0 {
			lost = 0
			c.transport.Paths.SetMTUFault(nil)
			continue
		}
		lost++
		if lost > 1 {
			c.transport.Paths.SetMTUFault(fault)
		}
	}
}
