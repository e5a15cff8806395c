package gossip

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

const (
	probesAtOnce = 16  // members that Probe asks at a time
	probeTries   = 3   // packets to each, since one may be lost
	smallEcho    = 512 // bytes of a datagram that every path carries
)

func (c *cluster) Probe(ctx context.Context) (p Probed) {
	p.Seeds, p.Ahead = c.probeSeeds(ctx), map[string]time.Duration{}
	var mu sync.Mutex
	policies := map[string][]wire.PolicyOf{}
	others := slices.DeleteFunc(c.members(), func(m Member) bool { return m.Self })
	var elsewhere []Member // those on other hosts that can be asked about paths
	forEach(ctx, others, func(m Member) {
		tcp := c.probeTCP(m)
		udp, told := c.probeUDP(ctx, m)
		var inbound *Unreachable
		if told != nil && !told.FirstRelease {
			inbound = c.probeInbound(ctx, m)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, u := range []*Unreachable{tcp, inbound, udp} {
			if u != nil {
				p.Unreachable = append(p.Unreachable, *u)
			}
		}
		switch {
		case told == nil:
		case told.FirstRelease:
			p.FirstRelease = append(p.FirstRelease, m.Name)
		default:
			policies[m.Name], p.Ahead[m.Name] = told.Policies, told.ahead
			if !c.isBeside(m) {
				elsewhere = append(elsewhere, m)
			}
		}
	})
	p.Unreachable = append(p.Unreachable, c.probeBeside(ctx, elsewhere, others)...)
	c.compareReach(ctx, elsewhere, p.Unreachable)
	slices.SortFunc(p.Unreachable, func(a, b Unreachable) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Member, b.Member), cmp.Compare(a.To, b.To))
	})
	slices.Sort(p.FirstRelease)
	p.PolicyDrift = compare(policies, others)
	return p
}

// forEach calls do for each element, for probesAtOnce of them at a time, and waits for all. It makes no
// more calls once ctx has ended.
func forEach[T any](ctx context.Context, elements []T, do func(T)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, probesAtOnce)
	for _, e := range elements {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		all.Go(func() {
			defer func() { <-slots }()
			do(e)
		})
	}
	all.Wait()
}

// probeSeeds joins the seeds that are not members, and returns those with which that fails.
func (c *cluster) probeSeeds(ctx context.Context) (faults []Unreachable) {
	addrs, _ := resolveAll(ctx, c.cfg.resolver, c.seeds, func(netip.AddrPort) bool { return false })
	addrs = slices.DeleteFunc(ofFamily(addrs, c.at().Addr().Is4()), c.roster.Has)
	var mu sync.Mutex
	forEach(ctx, addrs[:min(len(addrs), mostUnreachable)], func(a netip.AddrPort) {
		u := c.probeTCP(Member{Addr: a.String()})
		if u == nil {
			if err := c.exchange(a.String()); err != nil {
				u = &Unreachable{Addr: a.String(), Protocol: "tcp", Error: unlisted(err)}
			}
		}
		if u != nil {
			mu.Lock()
			defer mu.Unlock()
			faults = append(faults, *u)
		}
	})
	slices.SortFunc(faults, func(a, b Unreachable) int { return cmp.Compare(a.Addr, b.Addr) })
	return faults
}

// probeTCP returns nil if a connection to the member succeeds.
func (c *cluster) probeTCP(m Member) *Unreachable {
	if err := c.connect(m); err != nil {
		return &Unreachable{Member: m.Name, Addr: m.Addr, Protocol: "tcp", Error: err.Error()}
	}
	return nil
}

// connect opens a connection to a member and closes it. It sends the cluster's name, without which
// memberlist would log an error there.
func (c *cluster) connect(m Member) error {
	conn, err := c.transport.DialAddressTimeout(memberlist.Address{Addr: m.Addr, Name: m.Name}, dialTimeout)
	if err != nil {
		return err
	}
	return errors.Join(memberlist.AddLabelHeaderToStream(conn, c.cfg.Cluster), conn.Close())
}

// probeUDP returns nil if datagrams of any size get through to the member and back. It also returns
// the member's policies, unless that fails.
func (c *cluster) probeUDP(ctx context.Context, m Member) (*Unreachable, *answer) {
	fault := &Unreachable{Member: m.Name, Addr: m.Addr, Protocol: "udp"}
	if err := c.ping(m); err != nil {
		fault.Error = err.Error()
		return fault, nil
	}
	large := min(wire.MaxMessage+c.echoOverhead(), datagram)
	if told := c.policies(ctx, m, large); told != nil {
		return nil, told
	}
	told := c.policies(ctx, m, smallEcho)
	if told == nil {
		return nil, nil // the member has too much to do, or does not know this one yet
	}
	if again := c.policies(ctx, m, large); again != nil { // it had too much to do before
		return nil, again
	}
	fault.Bytes = large
	return fault, told
}

func (c *cluster) ping(m Member) error {
	addr, err := netip.ParseAddrPort(m.Addr)
	if err != nil {
		return err
	}
	for range probeTries {
		if _, err = c.ml.Load().Ping(m.Name, net.UDPAddrFromAddrPort(addr)); err == nil {
			return nil
		}
	}
	return err
}

// probeInbound asks a member to open a connection to this one. It returns nil unless that fails.
func (c *cluster) probeInbound(ctx context.Context, m Member) *Unreachable {
	if c.askPath(ctx, m, "") != wire.ConnectFailed {
		return nil
	}
	return &Unreachable{Member: m.Name, Addr: m.Addr, Protocol: "tcp", Inbound: true}
}

// policies asks a member for its policies in datagrams of so many bytes, as often as it takes to get
// all of them. It returns nil if an answer is missing.
func (c *cluster) policies(ctx context.Context, m Member, bytes int) *answer {
	ask := func(first int) (a *answer) {
		for try := 0; a == nil && try < probeTries; try++ {
			a = c.echo(ctx, m, wire.Echo{First: first}, bytes)
		}
		return a
	}
	all := ask(0)
	for all != nil && len(all.Policies) < all.Total {
		next := ask(len(all.Policies))
		if next == nil {
			return nil
		}
		if len(next.Policies) == 0 { // the member has stopped using some services meanwhile
			break
		}
		all.Policies = append(all.Policies, next.Policies...)
	}
	return all
}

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
