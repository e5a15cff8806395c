package gossip

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/wire"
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

// ofFamily returns the addresses that are IPv4, or those that are IPv6, unless there are none. A member
// is reached by one family only, even if its name leads to addresses of both.
func ofFamily(addrs []netip.AddrPort, four bool) []netip.AddrPort {
	var same []netip.AddrPort
	for _, a := range addrs {
		if a.Addr().Is4() == four {
			same = append(same, a)
		}
	}
	if len(same) == 0 {
		return addrs
	}
	return same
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

// compare returns the services for which not all replicas of a program have the same policy. policies has
// what members say, by name.
func compare(policies map[string][]wire.PolicyOf, members []Member) (all []Drift) {
	type use struct{ service, program string }
	users := map[use]map[string]joint.PolicyHashes{} // by member
	for _, m := range members {
		for _, p := range policies[m.Name] {
			if p.All == 0 {
				continue
			}
			u := use{p.Service, m.Program}
			if users[u] == nil {
				users[u] = map[string]joint.PolicyHashes{}
			}
			users[u][m.Name] = p.PolicyHashes
		}
	}
	for u, replicas := range users {
		if d := driftAmong(replicas); d.Members > 0 {
			d.Service, d.Program = u.service, u.program
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b Drift) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Program, b.Program))
	})
	return all
}

// driftAmong compares the policies of replicas for one service with the one that most of them have. As
// among stewards, the smaller hash wins if two are equally common.
func driftAmong(users map[string]joint.PolicyHashes) (d Drift) {
	count := map[joint.PolicyHashes]int{}
	for _, p := range users {
		count[p]++
	}
	most := slices.MinFunc(slices.Collect(maps.Keys(count)), func(a, b joint.PolicyHashes) int {
		return cmp.Or(cmp.Compare(count[b], count[a]), cmp.Compare(a.All, b.All))
	})
	var retries, budget, breaker bool
	for _, member := range slices.Sorted(maps.Keys(users)) {
		p := users[member]
		if p.All == most.All {
			continue
		}
		retries = retries || p.Group != most.Group
		budget = budget || p.Budget != most.Budget
		breaker = breaker || p.Breakers != most.Breakers
		d.Members++
		d.Odd = append(d.Odd, member)
	}
	d.Policy = policyText(most.All)
	for _, s := range []struct {
		differ bool
		fields []string
	}{{retries, []string{"Endpoints", "Retry", "DrainOver"}}, {budget, []string{"Budget"}}, {breaker, []string{"Breaker"}}} {
		if s.differ {
			d.Settings = append(d.Settings, s.fields...)
		}
	}
	return d
}
