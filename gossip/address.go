package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/transport"
)

// addressEvery is how often a member checks that its host still has the address that the others were told.
const addressEvery = 3 * time.Second

// errStranded is the error of a member that nobody could reach.
var errStranded = errors.New("this host has no address at which other members can reach it; connect it to a network, or bind to 127.0.0.1 if all members run on this host")

// follow keeps this member at an address that its host has. The host may have none when the member starts, such
// as a laptop on a train, and it may get another one later.
func (c *cluster) follow(ctx context.Context) {
	for pause(ctx, addressEvery) {
		at := c.at()
		if own, err := hostAddrs(); err != nil || !at.Addr().IsLoopback() && slices.Contains(own, at.Addr()) {
			c.stranded.Store(false)
			continue
		}
		c.stranded.Store(true)
		if c.bind.concrete() {
			continue
		}
		if a, chosen, err := advertised(ctx, c.cfg, c.bind, c.seeds); err == nil {
			c.move(ctx, netip.AddrPortFrom(a.Addr(), at.Port()), chosen)
		}
	}
}

// guess is an address that was chosen while no seed resolved, as where a name exists only once a replica runs. A host with several
// networks may have taken that of the wrong one.
type guess struct {
	settled bool      // a seed has resolved since, or the others reach this member there
	met     time.Time // when there was first another member
}

// settling is for how long a member that others have found may still take another address: they may have found it by the right one, and
// then look for it at the wrong one.
const settling = 30 * time.Second

// over reports whether the address stays as it is.
func (g *guess) over(now time.Time, alone bool) bool {
	if !alone && g.met.IsZero() {
		g.met = now
	}
	g.settled = g.settled || !g.met.IsZero() && now.Sub(g.met) > settling
	return g.settled
}

// chooser returns a function that chooses this member's address again when the first seed has resolved.
func (c *cluster) chooser() func(ctx context.Context, seeds []netip.AddrPort) {
	var g guess
	return func(ctx context.Context, seeds []netip.AddrPort) {
		if g.over(time.Now(), c.roster.Len() < 2) {
			return
		}
		ip, seed := towards(seeds, c.bind)
		if g.settled = ip.IsValid(); g.settled && ip != c.at().Addr() {
			c.move(ctx, netip.AddrPortFrom(ip, c.at().Port()), bySeed+seed.String())
		}
	}
}

// move gives this member another address. memberlist cannot do that, so a new one takes the old one's place.
// The old one leaves first, because the others accept another address at once only if the member has left, and
// else when it has been dead for half a minute.
func (c *cluster) move(ctx context.Context, to netip.AddrPort, chosen string) {
	c.moving.Lock()
	if ctx.Err() != nil { // Leave or Close has begun
		c.moving.Unlock()
		return
	}
	others, old, from := c.roster.Members(), c.ml.Load(), c.at()
	_ = old.Leave(time.Second) // an error only means that the others take longer
	c.addr.Store(&to)
	c.roster.Forget()
	err := c.createList()
	if err == nil {
		_ = old.Shutdown()
		c.stranded.Store(false)
	}
	c.moving.Unlock()
	if err != nil { // unlikely, since the old one could be made
		c.cfg.Logger.Error("gossip: cannot take this host's new address; restart this process", "address", to.String(), "error", err)
		return
	}
	c.cfg.Logger.Info("gossip: this member has moved to another address", "was", from.String(), "address", to.String(), "chosen", chosen)
	for _, m := range others {
		if !m.Self && c.roster.Len() < 2 && ctx.Err() == nil {
			_ = c.exchange(m.Addr) // otherwise the seeds lead to them
		}
	}
}

func (c *cluster) createList() (err error) {
	labelled(c.name, func() {
		var ml *memberlist.Memberlist
		if ml, err = memberlist.Create(c.listConfig()); err == nil {
			c.ml.Store(ml)
		}
	})
	return err
}

// lost says why nobody can reach this member, if this host does not have its address; "" if it has.
func (c *cluster) lost() string {
	switch at := c.at().Addr(); {
	case !c.stranded.Load():
		return ""
	case at.IsLoopback():
		return errStranded.Error()
	default:
		return fmt.Sprintf("this host no longer has the address %v, at which the other members look for this one", at)
	}
}

// hostAddrs returns the addresses of this host's interfaces.
func hostAddrs() (own []netip.Addr, err error) {
	list, err := net.InterfaceAddrs()
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr().Unmap())
		}
	}
	return own, err
}

// lasting is a transport that outlives the memberlist that uses it.
type lasting struct{ *transport.Transport }

// Shutdown does nothing: Cluster.Close shuts the transport down.
func (lasting) Shutdown() error { return nil }
