package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

const (
	rejoinFrom = time.Second     // shortest time between two exchanges of a member
	rejoinTo   = 6 * time.Second // longest
	missedTo   = 2 * time.Second // longest while operators' orders may be missing, which are urgent
)

// rejoin helps the two sides of a split to find together again.
//
// Each side has declared the members of the other side dead. It believes that one of them is alive
// only when that member says so anew, and a member does that when it hears that it is thought dead.
// Gossip tells most of this to most members within seconds. A member that misses something would
// have to wait for memberlist's next exchange of full lists, which can take a minute or more in
// larger fleets. So while many members reappear at once, each member exchanges lists with others
// chosen at random. It does the same while forged orders keep it from looking at all that are gossiped.
func (c *cluster) rejoin(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.roster.Healing:
		case <-c.orders.missed:
		}
		for {
			longest := rejoinTo
			if c.orders.missing(time.Now()) {
				longest = missedTo
			} else if !c.roster.IsHealing(clock.Now()) {
				break
			}
			if !pause(ctx, between(rejoinFrom, longest)) {
				break
			}
			all := c.roster.Members()
			if m := all[rand.IntN(len(all))]; !m.Self {
				_ = c.exchange(m.Addr) // an error does not matter: memberlist's probes find dead members
			}
		}
	}
}

// heard takes in every packet of this cluster, without its label.
//
// A member whose host has slept, or has stood still while it was moved or copied, does not notice that the
// others have given it up. It takes them for alive, and they ignore what it reports. They would tell it with
// the next exchange of full lists, which can take some minutes in larger fleets. So whoever hears such a
// member exchanges lists with it at once.
func (c *cluster) heard(from netip.AddrPort, packet []byte) {
	c.keys.Listen(from, packet)
	if c.roster.DeclaredDead(from) {
		c.doubt(from)
	}
}

// doubt has tryAgain connect to an address, unless it is trying another one.
func (c *cluster) doubt(a netip.AddrPort) {
	select {
	case c.doubtful <- a:
	default:
	}
}

// tryAgain opens connections to members to which one has failed, so that it becomes known whether
// they can be reached, and to those that were given up and are heard again.
func (c *cluster) tryAgain(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case a := <-c.doubtful:
			_ = c.exchange(a.String()) // the transport notes the result
		}
	}
}

// pause waits for d. It reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
