package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/clockskew"
	"github.com/murmuration-go/murmuration/gossip/internal/reachability"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// pings handles memberlist's callbacks about probes by UDP.
type pings struct {
	*clockskew.Tracker
	paths *reachability.Tracker
}

// NotifyPingComplete is called when a member has answered a probe by UDP.
func (p pings) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	p.Tracker.NotifyPingComplete(other, rtt, payload)
	p.paths.ProbeAcked(clock.Now(), other.Name)
}

const (
	reachEvery      = 2 * time.Second // between two checks of the paths
	mostUnreachable = 64              // the most paths that Health lists

	sizesFrom = 10 * time.Second // shortest time between two large datagrams of trySizes
	sizesTo   = 20 * time.Second // longest
)

// reach finds out which members this one cannot talk to, and fills in what Health says about that.
func (w *watcher) reach(now time.Duration, k *known, h *Health) {
	if now-w.faultsAt >= reachEvery {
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
			w.c.doubt(again)
		}
	}
	h.Unreachable = append(h.Unreachable, w.faults[:min(len(w.faults), mostUnreachable)]...)
}

// trySizes sends another member a datagram as large as those of gossip now and then. Some tunnels lose these and tell nobody, while the
// small ones that tell who is alive arrive. A loss counts if it happens twice, since a network may lose anything.
func (c *cluster) trySizes(ctx context.Context) {
	var m Member
	for lost := 0; pause(ctx, between(sizesFrom, sizesTo)); {
		if all := c.members(); lost == 0 {
			m = all[rand.IntN(len(all))]
		}
		if m.Self {
			continue
		}
		if fault, _ := c.probeUDP(ctx, m); fault == nil || fault.Bytes == 0 {
			lost = 0
			c.transport.Paths.SetMTUFault(nil)
		} else if lost++; lost > 1 {
			c.transport.Paths.SetMTUFault(fault)
		}
	}
}
