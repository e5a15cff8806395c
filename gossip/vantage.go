package gossip

import (
	"context"
	"net/netip"
	"sync"

	"github.com/murmuration-go/murmuration/internal/wire"
)

// mostAsked is how many members are asked whether they reach one that this member does not reach.
const mostAsked = 2

// isBeside reports whether a member is on the host of this one.
func (c *cluster) isBeside(m Member) bool {
	a, err := netip.ParseAddrPort(m.Addr)
	return err == nil && a.Addr() == c.at().Addr()
}

// askPath asks a member whether it can connect to the member of the given name, which then also has to answer
// it by UDP. If the name is empty, it asks for a connection to this member. It returns NoConnect if that stays
// unknown.
func (c *cluster) askPath(ctx context.Context, m Member, to string) wire.Connect {
	for range probeTries {
		if a := c.echo(ctx, m, wire.Echo{Connect: wire.ConnectWanted, To: to}, smallEcho); a != nil {
			return a.Connect
		}
	}
	return wire.NoConnect
}

// probeBeside returns the paths that fail from members on other hosts to the other ones on this host.
func (c *cluster) probeBeside(ctx context.Context, elsewhere, others []Member) (faults []Unreachable) {
	var mu sync.Mutex
	forEach(ctx, elsewhere, func(m Member) {
		for _, to := range others {
			if !c.isBeside(to) {
				continue
			}
			fault := Unreachable{Member: m.Name, Addr: m.Addr, Inbound: true, To: to.Name}
			switch c.askPath(ctx, m, to.Name) {
			case wire.ConnectFailed:
				fault.Protocol = "tcp"
			case wire.ProbeFailed:
				fault.Protocol = "udp"
			default:
				continue
			}
			mu.Lock()
			faults = append(faults, fault)
			mu.Unlock()
		}
	})
	return faults
}

// compareReach finds out which of the members that this one does not reach are reached by others, and sets
// OthersReach in their faults.
func (c *cluster) compareReach(ctx context.Context, elsewhere []Member, faults []Unreachable) {
	silent := map[string][]*Unreachable{}
	var names []string
	for i := range faults {
		u := &faults[i]
		if u.Inbound || u.Bytes > 0 {
			continue
		}
		if silent[u.Member] == nil {
			names = append(names, u.Member)
		}
		silent[u.Member] = append(silent[u.Member], u)
	}
	forEach(ctx, names[:min(len(names), probesAtOnce)], func(name string) {
		asked := 0
		for _, m := range elsewhere {
			if m.Name == name {
				continue
			}
			if asked++; asked > mostAsked {
				return
			}
			got := c.askPath(ctx, m, name)
			for _, u := range silent[name] {
				u.OthersReach = u.OthersReach || got == wire.ConnectDone || got == wire.ProbeFailed && u.Protocol == "tcp"
			}
			if got == wire.ConnectDone {
				return
			}
		}
	})
}
