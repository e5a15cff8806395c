package gossip

import (
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/clocks"
	"github.com/murmuration-go/murmuration/gossip/internal/paths"
	"github.com/murmuration-go/murmuration/internal/clock"
)

// pings handles memberlist's callbacks about probes by UDP.
type pings struct {
	*clocks.Book
	paths *paths.Book
}

// NotifyPingComplete is called when a member has answered a probe by UDP.
func (p pings) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	p.Book.NotifyPingComplete(other, rtt, payload)
	p.paths.Answered(clock.Now(), other.Name)
}

const (
	reachEvery      = 2 * time.Second // between two checks of the paths
	mostUnreachable = 64              // the most paths that Health lists
)

// reach finds out which members this one cannot talk to, and fills in what Health says about that.
func (w *watcher) reach(now time.Duration, k *known, h *Health) {
	if now-w.faultsAt >= reachEvery {
		live := make([]paths.Peer, 0, len(k.addrs))
		for _, m := range k.members {
			if a, err := netip.ParseAddrPort(m.Addr); err == nil && !m.Self {
				live = append(live, paths.Peer{Name: m.Name, Addr: a})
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
