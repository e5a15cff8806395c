package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/gossip/internal/transport"
	"github.com/murmuration-go/murmuration/gossip/membership"
	"github.com/murmuration-go/murmuration/internal/base/buildinfo"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// ErrNoSeed matches the error of Join if Config.RequireSeeds is set and nobody was found in time.
var ErrNoSeed = errors.New("gossip: no other member found")

const (
	datagram     = 1232           // the payload that every IPv6 path carries whole: 1280 less the headers
	udpBuffer    = datagram - 6   // memberlist adds a checksum and a type beyond its buffer size
	castMult     = 3              // each cast is sent this many times log10 of the number of members
	castOverhead = 2 + 3 + 29 + 2 // compound header and entry, encryption, label header
)

// orderMult is castMult for operators' orders. It is higher because a lost verdict is repeated
// within seconds, but an order that gossip does not deliver arrives only with the next exchange of
// full state, up to a minute later.
//
// Each member that hears an order passes it on to members chosen at random. For up to a minute these
// can be members that have crashed. If 2 % of the packets are lost and a third of the members have
// just crashed, some member misses an order this often:
//
//	          9 members   14, of which 9 count   30 members
//	3 times   1 in 2      3 in 4                 1 in 4
//	10 times  1 in 700    1 in 150               1 in 30,000
//	15 times  1 in 30,000 1 in 5,000             less
const orderMult = 15

// Join makes this process a member of the cluster. Call Leave and Close to end the membership; ctx
// only limits Join itself.
//
// Join returns when the first seed has answered. If no seed answers in the first round, it returns
// as well, after it has tried every one of Config.Keys. That is normal for the first member of a
// cluster. The member then works alone and keeps trying. With Config.RequireSeeds, Join keeps asking
// until it finds somebody, or fails with ErrNoSeed.
//
// When Join has found somebody, this process knows what the cluster restricts. So a replica that
// starts in mid-incident follows the others from its first call on.
//
// Join takes at most Config.JoinTimeout, or until ctx's deadline. It also fails if the Config is
// invalid (see Validate), if it cannot listen, and if ctx is cancelled.
func Join(ctx context.Context, c Config) (*Cluster, error) {
	cl, err := enter(ctx, c)
	if err != nil {
		return nil, err
	}
	joined := membership.Of(cl)
	if f := c.Hooks.Joined; f != nil {
		f(joined)
	}
	return joined, nil
}

// enter starts a member, and waits for the others as Join says.
func enter(ctx context.Context, c Config) (*cluster, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("gossip: join: %w", err)
	}
	c = c.private()
	wait, stop := context.WithTimeout(ctx, c.JoinTimeout) // limits all waiting in Join
	defer stop()
	cl, j, err := start(wait, c)
	if err != nil {
		return nil, err
	}
	enough := make(chan struct{})
	once := sync.OnceFunc(func() { close(enough) })
	j.after = func(r round) {
		cl.noteRound(r)
		if !c.RequireSeeds || !j.alone() {
			once()
		}
	}
	jctx, cancel := context.WithCancel(context.Background())
	cl.stopJoiner = cancel
	cl.background.Go(func() {
		defer once()
		j.run(jctx)
	})
	cl.background.Go(func() { cl.announce(jctx) })
	cl.background.Go(func() { cl.rejoin(jctx) })
	cl.background.Go(func() { cl.tryAgain(jctx) })
	cl.background.Go(func() { cl.trySizes(jctx) })
	if c.Advertise == "" && !cl.bind.loopback() && cl.transport.Sockets() {
		cl.background.Go(func() { cl.follow(jctx) })
	}
	cl.incidentFile = openIncidentFile(c.IncidentFile, c.Logger)
	go func() {
		defer close(cl.driverDone)
		newDriver(cl, uint64(time.Now().UnixMilli())).run(cl.stopDriver)
	}()
	select {
	case <-enough:
	case <-wait.Done():
	}
	cl.catchUp(wait)
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, errors.Join(fmt.Errorf("gossip: join: %w", err), cl.Close())
	}
	if c.RequireSeeds && j.alone() {
		return nil, errors.Join(cl.noSeed(), cl.Close())
	}
	return cl, nil
}

// start starts a member that does not look for others yet. It waits no longer than ctx.
func start(ctx context.Context, c Config) (*cluster, *joiner, error) {
	bind, err := parseBind(c.Bind)
	if err != nil {
		return nil, nil, err
	}
	seeds := make([]seed, len(c.Seeds))
	for i, s := range c.Seeds {
		if seeds[i], err = parseSeed(s); err != nil {
			return nil, nil, err
		}
	}
	adv, chosen, err := advertised(ctx, c, bind, seeds)
	stranded := errors.Is(err, errStranded)
	if stranded {
		adv, chosen = netip.MustParseAddrPort("127.0.0.1:0"), "for now: "+err.Error()
	} else if err != nil {
		return nil, nil, err
	}
	cl := &cluster{
		cfg:        c,
		bind:       bind,
		seeds:      seeds,
		name:       monitor.NewName(),
		maxCast:    udpBuffer - castOverhead - len(c.Cluster),
		bridge:     memberlistlog.New(c.Logger),
		doubtful:   make(chan netip.AddrPort),
		changing:   make(turn, 1),
		described:  syncutil.NewSignal(),
		asks:       syncutil.NewSignal(),
		stopDriver: make(chan struct{}),
		driverDone: make(chan struct{}),
		gone:       make(chan struct{}),
		services:   upstream.NewInUse[*upstream.Service](member.MaxUsed),
		shares:     upstream.NewInUse[share](member.MaxUsed),
		health:     Health{Since: time.Now(), Members: 1, Reason: "just started"},
	}
	if suspendedByEnvironment() {
		cl.suspended.Store(true)
		c.Logger.Warn("gossip: the coordination is suspended by the environment variable "+SuspendVariable+"; this process follows only local rules until it is restarted without that, or Resume is called", "variable", SuspendVariable)
	}
	cl.incidents.self = cl.name
	cl.roster = roster.New(cl.name)
	cl.keys = keychain.New(c.Cluster, c.Keys, cl.roster, c.Logger)
	cl.queue.RetransmitMult = castMult
	cl.queue.NumNodes = func() int { return max(cl.roster.Len(), 1) }
	cl.queue.QueueBroadcast(anchor{})
	cl.orders = newOrders(c, &cl.queue)
	cl.delegate = &delegate{
		meta: roster.Meta{Zone: c.Zone, Program: c.Program, Version: buildinfo.Version(), Shares: true, Pools: true, CanSwitch: true}, keys: cl.keys,
		inbox: make(chan *inbound, inboxSize), orders: cl.orders, incidents: &cl.incidents, handover: cl.appendHandover,
	}

	if cl.transport, cl.bind.port, err = transport.Open(ctx, c.Cluster, bind.host(), bind.port, cl.heard, cl.bridge.Logger()); err != nil {
		return nil, nil, fmt.Errorf("gossip: cannot listen at %s (see Config.Bind; TCP and UDP are both needed): %w", c.Bind, err)
	}
	cl.bridge.Unprobed = func(member string) { cl.transport.Paths.Unprobed(clock.Now(), member) }
	if adv.Port() == 0 {
		adv = netip.AddrPortFrom(adv.Addr(), cl.bind.port)
	}
	cl.addr.Store(&adv)
	cl.stranded.Store(stranded)
	if err := cl.createList(); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("gossip: %w", err), cl.transport.Shutdown())
	}
	c.Logger.Info("gossip: started", "name", cl.name, "address", adv.String(), "chosen", chosen)
	until, _ := ctx.Deadline()
	var choose func(context.Context, []netip.AddrPort)
	if c.Advertise == "" && !bind.concrete() && !stranded && !strings.HasPrefix(chosen, bySeed) && cl.transport.Sockets() {
		choose = cl.chooser()
	}
	return cl, &joiner{
		choose:   choose,
		until:    until,
		seeds:    seeds,
		resolver: c.resolver,
		interval: c.RejoinInterval,
		own:      func() func(netip.AddrPort) bool { return ownAddr(cl.at(), cl.bind) },
		known:    cl.roster.Has,
		alone:    func() bool { return cl.roster.Len() < 2 },
		four:     func() bool { return cl.at().Addr().Is4() },
		keys:     cl.keys,
		join: func(a netip.AddrPort) error {
			if cl.stranded.Load() {
				return errStranded
			}
			err := cl.exchange(a.String())
			if err == nil && cl.roster.Len() < 2 {
				return errOwn
			}
			return err
		},
	}, nil
}

// listConfig returns memberlist's configuration. It is the LAN preset with shorter intervals, and
// without compression, which costs more CPU than it is worth for our small messages.
func (c *cluster) listConfig() *memberlist.Config {
	m := memberlist.DefaultLANConfig()
	m.Name = c.name
	m.Transport = sharedTransport{c.transport}
	m.Label = c.cfg.Cluster
	m.BindPort = int(c.bind.port)
	m.AdvertiseAddr = c.at().Addr().String()
	m.AdvertisePort = int(c.at().Port())
	m.Delegate, m.Events, m.Alive, m.Ping = c.delegate, c.roster, c.roster, pings{&c.clocks, &c.transport.Paths}
	m.DelegateProtocolMin, m.DelegateProtocolMax, m.DelegateProtocolVersion = 1, 1, 1
	m.Logger = c.bridge.Logger()
	m.EnableCompression = false
	m.GossipInterval = gossipEvery
	m.GossipNodes = gossipTo
	m.GossipToTheDeadTime = time.Minute
	m.RetransmitMult = gossipMult
	m.UDPBufferSize = udpBuffer
	m.PushPullInterval = c.cfg.exchangeEvery
	m.HandoffQueueDepth = 4096
	m.TCPTimeout = 5 * time.Second
	m.DeadNodeReclaimTime = 30 * time.Second
	m.Keyring = c.keys.Ring()
	return m
}

func (c *cluster) noteRound(r round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRound, c.tried = r, true
}

// noSeed returns the error of Join for a member that has found nobody.
func (c *cluster) noSeed() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	why := ""
	if err := c.lastRound.err; err != nil {
		why = hint(err)
	}
	return fmt.Errorf("%w in time at these seeds: %s%s; the first member of a cluster must not set RequireSeeds", ErrNoSeed, strings.Join(c.cfg.Seeds, ", "), why)
}
