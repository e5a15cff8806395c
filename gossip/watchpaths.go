package gossip

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/clocks"
	"github.com/murmuration-go/murmuration/gossip/internal/paths"
	"github.com/murmuration-go/murmuration/internal/clock"
)

// pings handles memberlist's callbacks about probes by UDP. The zero pings is ready for use.
type pings struct {
	clocks.Book

	mu       sync.Mutex
	answered map[string]time.Duration // when members, by name, last answered a probe, since the last call of answers
}

// NotifyPingComplete is called when a member has answered a probe by UDP.
func (p *pings) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	p.Book.NotifyPingComplete(other, rtt, payload)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answered == nil {
		p.answered = map[string]time.Duration{}
	}
	p.answered[other.Name] = clock.Now()
}

// answers returns which members have answered since the last call, and when.
func (p *pings) answers() map[string]time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.answered
	p.answered = nil
	return all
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
		for member, at := range w.c.clocks.answers() {
			w.c.transport.Paths.Answered(at, member)
		}
		var again netip.AddrPort
		w.faults, again = w.c.transport.Paths.Faults(now, live)
		w.faultsAt = now
		if again.IsValid() {
			select {
			case w.c.doubtful <- again:
			default: // another one is being tried
			}
		}
	}
	for _, f := range w.faults[:min(len(w.faults), mostUnreachable)] {
		h.Unreachable = append(h.Unreachable, Unreachable{Member: f.Member, Addr: f.Addr, Protocol: f.Protocol, Inbound: f.Inbound, Error: f.Error, Bytes: f.Bytes})
	}
}
