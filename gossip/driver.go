package gossip

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/quota/retryshare"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	tick       = aggregator.Tick
	delaysKept = int(2 * time.Second / tick) // ticks whose delays are kept for Trust
)

// driver owns the node. Its goroutine passes messages, the list of members and the time to the
// node, and carries out what the node asks for. What people are told of that is up to the watcher.
type driver struct {
	c *cluster
	known
	watcher *watcher

	sharers *member.Roster // the members, as quotas were last told
	told    time.Duration  // when the others last heard for which service the calls of this process fail
	ticks   int
	echoes  *rate.Limiter // of this member's answers to an Echo
}

// known is what the driver knows. The watcher reads it, and writes nothing but its own notes there.
type known struct {
	node *member.Member

	members []roster.Member
	addrs   map[string]string // addresses of the other live members, by name

	used container.SortedTable[*usedService]

	strangers strangers

	delays  [delaysKept]time.Duration // of the last ticks
	counted counters
}

// usedService is a service of this process.
type usedService struct {
	name      string
	svc       *upstream.Service
	endpoints container.SortedTable[*usedEndpoint]
	budget    *budgetShare // nil while the service has no retry budget

	// The watcher's notes.
	notes monitor.Service
	odd   bool // this member's policy differs from that of most replicas of its program, and that has been logged
}

// Name returns the service's name.
func (s *usedService) Name() string { return s.name }

type usedEndpoint struct {
	service string
	ep      *upstream.Endpoint
	advice  *model.Advice      // the cluster's advice, in force (or about to be) unless an operator orders something else
	orders  *override.Enforcer // nil until there is an order about it
	notes   notes              // the watcher's
}

// Name returns the endpoint's name.
func (u *usedEndpoint) Name() string { return u.ep.Name() }

// counters holds what the driver counts for Health.
type counters struct {
	sent, cast, sendErrors, prunedCasts uint64
	lateTicks, lostTicks                uint64
}

func newDriver(c *cluster, incarnation uint64) *driver {
	n := member.New(c.name, incarnation)
	n.Listen(c.cfg.hears)
	n.FitInto(c.maxCast)
	return &driver{
		c: c, known: known{node: n, addrs: map[string]string{}},
		sharers: new(member.Roster), watcher: newWatcher(c), echoes: rate.NewLimiter(echoesMost, echoesMost),
	}
}

// endpoint returns the named endpoint, or nil if this process does not use it.
func (k *known) endpoint(service, name string) *usedEndpoint {
	if s := k.used.Get(service); s != nil {
		return s.endpoints.Get(name)
	}
	return nil
}

// endpoints yields the endpoints of all services.
func (k *known) endpoints(yield func(*usedEndpoint) bool) {
	for _, s := range k.used.All() {
		for _, u := range s.endpoints.All() {
			if !yield(u) {
				return
			}
		}
	}
}

// run drives the node until stop is closed. It starts at a random phase, so that the ticks of
// different processes are spread over the interval.
func (d *driver) run(stop <-chan struct{}) {
	defer d.resign()
	defer func() { d.c.switchovers.meet(clock.Now(), nil) }() // the groups go on alone
	d.c.roster.SetContactCheck(d.c.transport.Paths.Has)
	due := clock.Now() + rand.N(tick)
	timer := time.NewTimer(due - clock.Now())
	defer timer.Stop()
	d.meet(clock.Now())
	for {
		select {
		case <-stop:
			return
		case m := <-d.c.delegate.inbox:
			d.deliver(m)
		case <-d.c.roster.Changed:
			d.meet(clock.Now())
		case <-d.c.asks:
			d.askStewards(clock.Now())
		case <-d.c.orders.changed:
			d.enforceAll(clock.Now())
		case <-timer.C:
			now := clock.Now()
			d.late(now - due)
			procpause.RecordDelay(now, now-due)
			d.tick(now)
			for due += tick; due <= now; due += tick {
				d.counted.lostTicks++
			}
			timer.Reset(due - clock.Now())
		}
	}
}

// trust returns how far this member trusts its own view, 0 to 255.
func (d *driver) trust() uint8 { return uint8(trustOf(slices.Max(d.delays[:]))*255 + .5) }

func (d *driver) late(delay time.Duration) {
	d.delays[d.ticks%delaysKept] = delay
	d.ticks++
	if delay > lateFrom {
		d.counted.lateTicks++
	}
}

// deliver passes a message to the node. It adds the time that the message waited here to the age
// that the message gives.
func (d *driver) deliver(m *inbound) {
	now := clock.Now()
	select {
	case <-d.c.roster.Changed: // the message may come from a member that has only just arrived
		d.meet(now)
	default:
	}
	if m.done != nil {
		d.noteStanding(now)
		close(m.done)
		return
	}
	if signed, ok := wire.Override(m.data); ok {
		_, _ = d.c.orders.take(time.Now(), signed, override.Gossiped) // the book counts refused orders
		return
	}
	if e, ok := wire.DecodeEcho(m.data); ok {
		d.echoed(&e, len(m.data))
		return
	}
	if s, ok := wire.DecodeSwitchover(m.data); ok {
		d.c.switchovers.deliver(s, nil)
		return
	}
	if age, ok := wire.Age(m.data); ok {
		wire.SetAge(m.data, age+now-m.at)
	}
	d.handle(now, m.data)
}

func (d *driver) handle(now time.Duration, data []byte) {
	d.carryOut(now, d.node.Deliver(now, data))
}

// carryOut carries out what the node asks for between two ticks.
func (d *driver) carryOut(now time.Duration, out *member.Output) {
	if d.noteAdvice(out.Advice) && d.watcher.between.Allow() {
		d.watcher.observe(now, &d.known)
	}
	changed := len(out.Broadcasts) > 0
	d.apply(now, out)
	if changed { // a member that joins before the next tick must get the new verdicts too
		d.noteStanding(now)
	}
}

// meet updates the list of live members.
func (d *driver) meet(now time.Duration) {
	live := d.c.roster.Members()
	d.members = live
	clear(d.addrs)
	for _, m := range live {
		if !m.Self {
			d.addrs[m.Name] = m.Addr
		}
	}
	d.c.switchovers.meet(now, live)
	d.strangers.judge(live, d.c.cfg.Program)
	d.sharers = d.c.rosterOf(live, d.c.roster.Missing(now))
	d.node.SetMembers(d.sharers)
	for _, q := range d.c.allShares() {
		meet(now, q, d.sharers)
	}
	for _, s := range d.used.All() {
		d.meetBudget(now, s)
	}
	d.chooseKey(now)
	d.watcher.observe(now, &d.known)
}

// rosterOf returns the list of members as the node and the quotas need it.
func (c *cluster) rosterOf(live []roster.Member, missing int) *member.Roster {
	l := member.List{Names: []string{c.name}, Programs: map[string]string{c.name: c.cfg.Program}, Missing: missing}
	for _, m := range live {
		l.Names = append(l.Names, m.Name)
		if m.Program != "" {
			l.Programs[m.Name] = m.Program
		}
		if !m.Shares && !m.Self {
			l.NoQuotas = append(l.NoQuotas, m.Name)
		}
		if !m.Pools && !m.Self {
			l.NoSharedBudget = append(l.NoSharedBudget, m.Name)
		}
	}
	return l.Roster()
}

func (d *driver) tick(now time.Duration) {
	if was := d.sharers.Missing; was > 0 && d.c.roster.Missing(now) != was {
		d.meet(now)
	}
	d.chooseKey(now)
	samples := d.sample(now)
	d.tellUses(now)
	d.c.orders.expire(time.Now())
	d.enforceOrders(now)
	out := d.node.Tick(now, samples, d.trust(), d.reports(now, share.Tick, (*retryshare.Share).Tick)...)
	d.noteAdvice(out.Advice)
	d.watcher.observe(now, &d.known)
	d.tellBelow(now)
	d.apply(now, out)
	d.noteStanding(now)
	if q := &d.c.queue; q.NumQueued() > maxQueued {
		d.counted.prunedCasts += uint64(q.NumQueued() - maxQueued)
		q.Prune(maxQueued)
	}
	d.watcher.record(now, &d.known)
}

// sample reads the counters of every service of this process.
func (d *driver) sample(now time.Duration) []member.Samples {
	d.syncServices(now)
	d.watcher.endpoint.Next()
	samples := make([]member.Samples, 0, d.used.Len())
	for _, s := range d.used.All() {
		used := d.endpointsOf(now, s)
		all := member.Samples{Service: s.name, Policy: s.svc.Policy().Hash(), Endpoints: make([]model.Sample, 0, len(used))}
		for _, u := range used {
			sample := u.ep.Sample()
			d.watcher.count(now, u, &sample)
			all.Endpoints = append(all.Endpoints, sample)
		}
		samples = append(samples, all)
	}
	return samples
}

// apply carries out what the node asks for.
func (d *driver) apply(now time.Duration, out *member.Output) {
	for _, a := range out.Advice {
		if u := d.endpoint(a.Service, a.Endpoint); u != nil { // the node also advises on endpoints that only other members use
			d.advise(now, u, a.Advice)
		}
	}
	for _, l := range out.Loads {
		if s := d.used.Get(l.Service); s != nil {
			s.svc.SetLoad(now, l.Rate, l.Members)
		}
	}
	for _, s := range out.Sends {
		addr, ok := d.addrs[s.To]
		if !ok {
			continue // the member is gone, or it is this one
		}
		d.counted.sent++
		if err := d.c.send(memberlist.Address{Addr: addr, Name: s.To}, s.Data); err != nil {
			d.counted.sendErrors++
		}
	}
	d.gossip(now, out)
	d.passLevels(now, out)
}

// gossip gives memberlist the messages for all members.
func (d *driver) gossip(now time.Duration, out *member.Output) {
	if len(d.addrs) == 0 {
		return
	}
	for _, c := range out.Broadcasts {
		if len(c.Data) > d.c.maxCast {
			d.counted.prunedCasts++ // too long for any packet
			continue
		}
		d.counted.cast++
		d.c.queue.QueueBroadcast(newCast(c.Key, c.Data, now))
	}
}

// resign puts local rules in force for all services, including those that came or went since the
// last tick.
func (d *driver) resign() {
	d.keepPart(clock.Now())
	d.watcher.endpoint.Next()
	for _, s := range d.used.All() {
		for _, u := range s.endpoints.All() {
			sample := u.ep.Sample()
			d.watcher.endpoint.Track(&u.notes.Endpoint, &sample)
			d.watcher.endpoint.Gone(&u.notes.Endpoint)
		}
		leaveBudget(clock.Now(), s)
		s.svc.Release()
	}
	for _, s := range held(d.c, &d.c.services) {
		s.Release()
	}
}
