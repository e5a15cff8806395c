package member

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// A steward sends its verdicts to each member that reports, in answer to a report: at once if
// one has changed, and otherwise at the intervals below. The other stewards get those that are
// not CLOSED even if they do not report, because they need them to work out which phi is in
// force.
const (
	refreshTrouble = time.Second     // while an endpoint of the service is not CLOSED, pushes back or is avoided
	refreshClosed  = 5 * time.Second // otherwise
	manyEndpoints  = 32              // with more, both intervals are twice as long, so that gossip does not grow as fast as they do
)

// backNews is by how much the share that is held back must change to be sent at once.
const backNews = .03

// probeChanceNews is by which fraction the probe chance must change to be sent to reporters at once.
const probeChanceNews = 0.2

// guestShare is which share of their calls members of earlier releases may send to an endpoint where they are not at home, while it
// is well. Those of today find out by themselves how many it takes.
const guestShare = .25

// duty is a steward's state for one endpoint.
type duty struct {
	endpoint string
	voices   quorum.Voices // members that report about it
	law      aggregator.Steward
	told     gist          // of the last decision that was sent at once
	toldBack model.Share   // as it was last sent at once
	toldGate model.Phi     // the probe chance, likewise
	spill    float32       // the limit on spillover, likewise
	relief   model.Share   // as it was last decided
	toldAll  time.Duration // when a change was last sent
	pushback *pushback     // nil until there is one

	*ruling // nil except while the member decides about the service
}

// ruling is what a steward works out about an endpoint in a tick. It has sent all that it has to by the end of the tick, and keeps none.
type ruling struct {
	row     wire.VerdictRow
	traffic aggregator.Traffic
	changed bool // reporters must hear of it at once
}

// rule lets the law take its step for an endpoint, and puts the result into r.
func (n *Member) rule(now time.Duration, service, program string, d *duty, r *ruling) {
	is := d.law.Step(now, d.relief, &n.tally)
	if n.lists {
		n.out.Decisions = append(n.out.Decisions, Decision{service, d.endpoint, program, is})
	}
	row := wire.VerdictRow{
		Service: service, Endpoint: d.endpoint, Program: wire.ProgramOf(program), Phi: is.Phi, Mode: is.Mode, State: is.State,
		L0: micro(is.L0), SlowFrom: micro(is.SlowFrom), Latency: micro(is.Latency), Window: micro(is.Window),
		Demand:    uint64(min(is.Demand*1000+.5, wire.MaxCount)),
		Reporters: uint64(is.Reporters), Failures: is.Failures, Outcomes: is.Outcomes, Silent: is.Silent,
		Failing: uint64(is.Failing), Pushback: micro(is.Pushback), Grant: is.Grant, Target: is.Target,
		Patience: micro(is.Patience), Mix: is.Mix, Back: is.Back, Outage: is.Outage, Spillover: d.law.Spillover(&n.tally),
	}
	r.traffic, n.tally.Traffic = n.tally.Traffic, r.traffic // the next step may use the memory of the old one
	for _, z := range r.traffic.Zones {
		if !z.Home && is.State != wire.Dim {
			row.Zones = append(row.Zones, wire.ZoneShare{Name: z.Zone, Sigma: model.ShareOf(guestShare)})
		}
	}
	r.row, d.ruling = row, r
}

// inherit lets a new steward take over an outage on which the other two agree.
func (n *Member) inherit(now time.Duration, s *service, c *crew, d *duty) {
	v := s.views.Get(d.endpoint)
	if v == nil || !d.law.MayInherit() {
		return
	}
	agreeing := 0
	for i := range v.held {
		h := &v.held[i]
		if h.origin.Member == n.self || !h.fresh(now) || !h.row.Outage.Down() || !h.whole.Concerns(c.program) {
			continue
		}
		if agreeing++; agreeing == 2 {
			d.law.Inherit(now, h.row.Outage)
		}
	}
}

// Name returns the endpoint's name.
func (d *duty) Name() string { return d.endpoint }

// caller is a member that reports about a service.
type caller struct {
	member    string
	heard     time.Duration
	answered  time.Duration
	endpoints []interest // those that it reports about, by name
	policy    uint32     // hash that it reported last; 0 if none
	asked     bool       // it has reported since the last answer
}

// interest is an endpoint that a caller reports about.
type interest struct {
	*duty
	known bool // the caller has heard of it
}

// find returns the place of an endpoint among those of the caller.
func (c *caller) find(d *duty) (at int, found bool) {
	return slices.BinarySearchFunc(c.endpoints, d, func(x interest, d *duty) int { return cmp.Compare(x.endpoint, d.endpoint) })
}

// Name returns the member's name.
func (c *caller) Name() string { return c.member }

// heardReport takes in a report row by row.
func (n *Member) heardReport(now time.Duration, r *wire.Report) {
	if !n.roster.Has(r.Origin.Member) {
		n.stats.Drop(DropStranger)
		return
	}
	for i := range r.Rows {
		n.heardRow(now, r.Origin, &r.Rows[i])
	}
	n.heardQuotas(now, r.Origin, r.Quotas)
}

func (n *Member) heardRow(now time.Duration, from wire.Origin, row *wire.ReportRow) {
	s := n.known(now, row.Service, from.Member, n.self, DropNotMine)
	if s == nil {
		return
	}
	program := n.roster.Program(from.Member)
	own := s.crew(program)
	for _, c := range s.crews {
		if c != own && program != "" {
			continue
		}
		d, taken := n.duty(now, s, c, row.Endpoint, from.Member), aggregator.Full
		if d != nil {
			taken = d.law.Report(now, from, row)
		}
		if taken == aggregator.Taken {
			d.voices.Hear(now, from.Member)
		}
		if c != own {
			continue
		}
		switch taken {
		case aggregator.Stale:
			n.stats.Drop(DropStale)
		case aggregator.Full:
			n.stats.Drop(DropFull)
		case aggregator.Taken:
			n.stats.Reports++
			c.called(now, from.Member, d, row.Policy)
		}
	}
}

// called notes that a member has reported about an endpoint. policy is 0 if the row does not carry it.
func (s *crew) called(now time.Duration, member string, d *duty, policy uint32) {
	c := s.callers.Get(member)
	if c == nil {
		c = &caller{member: member, answered: now - 2*refreshClosed} // gets an answer at once
		s.callers.Set(c)
		s.callOrder = append(s.callOrder, c)
	}
	c.asked, c.heard = true, now
	if policy != 0 && policy != c.policy {
		c.policy, s.recount = policy, true
	}
	if at, ok := c.find(d); !ok {
		c.endpoints = slices.Insert(c.endpoints, at, interest{duty: d})
	}
}

// duty returns the steward's state for an endpoint that a member reports about. If there is
// none it is created, provided there is room, and starts with what the other stewards are known
// to have decided.
func (n *Member) duty(now time.Duration, s *service, c *crew, endpoint, reporter string) *duty {
	d := c.duties.Get(endpoint)
	if d != nil {
		return d
	}
	if n.full(s) && !s.dropDuty(now, reporter) {
		return nil
	}
	d = &duty{endpoint: endpoint, law: aggregator.New(now), told: gist{phi: model.PhiFull}}
	if v := s.views.Get(endpoint); v != nil {
		for _, h := range v.held {
			if row := h.verdict(s.name, endpoint); h.origin.Member != n.self && row.Concerns(c.program) {
				d.law.Heard(h.asOf, h.origin, h.row.Phi)
			}
		}
	}
	c.duties.Set(d)
	return d
}

// maxBeyond is how many endpoints a member judges in all services together, not counting the first
// model.MaxEndpoints of each.
const maxBeyond = 4096

// full reports whether the member can judge no further endpoint of the service.
func (n *Member) full(s *service) bool {
	switch judged := s.judged(); {
	case judged < model.MaxEndpoints:
		return false
	case judged >= model.MaxJudged:
		return true
	}
	beyond := 0
	for _, other := range n.services.All() {
		beyond += max(other.judged()-model.MaxEndpoints, 0)
	}
	return beyond >= maxBeyond
}

// unheard is how long an endpoint must go without reports before it makes room for another one.
// By then it is gone, like a pod that was replaced: members report every ten seconds even if
// they only might divert calls to it, and every second while it is restricted.
const unheard = 25 * time.Second

// dropDuty makes room for an endpoint that a member reports about, if another one may go.
func (s *service) dropDuty(now time.Duration, reporter string) bool {
	type post struct {
		*crew
		*duty
	}
	var all []post
	for _, c := range s.crews {
		for _, d := range c.duties.All() {
			all = append(all, post{c, d})
		}
	}
	victim := slices.MinFunc(all, func(a, b post) int { return cmp.Compare(a.voices.At, b.voices.At) })
	if now-victim.voices.At < unheard {
		var ok bool
		if victim, ok = yields(now, reporter, all, func(p post) *quorum.Voices { return &p.voices }); !ok {
			return false
		}
	}
	victim.forget(victim.duty)
	return true
}

// decide lets the law take its step for every endpoint, sends changes to all members, works out advice, and
// answers the reporters whose turn it is.
func (n *Member) decide(now time.Duration) {
	var post outbox[wire.VerdictRow]
	for _, s := range n.services.All() {
		n.rulings = slices.Grow(n.rulings[:0], s.judged())
		free := n.rulings[:s.judged()]
		for _, c := range s.crews {
			c.retire(now)
			for _, d := range c.duties.All() {
				n.inherit(now, s, c, d)
				n.rule(now, s.name, c.program, d, &free[0])
				free = free[1:]
			}
			c.compare(now)
			for _, d := range c.duties.All() {
				n.decided(now, s, d)
			}
			c.release(now, n.roster)
			c.count()
		}
		s.crews = slices.DeleteFunc(s.crews, func(c *crew) bool { return c.duties.Len() == 0 && c.callers.Len() == 0 })
		n.advise(now, s)
		s.answer(now, &post)
	}
	for _, member := range post.order {
		if member != n.self {
			n.sendVerdicts(member, &wire.Verdicts{Origin: n.origin(), Rows: post.rows[member]})
		}
	}
}

// decided records a decision and, if it is a change, sends it to all members. See pushback.go
// for changes of a pushback.
func (n *Member) decided(now time.Duration, s *service, d *duty) {
	row := &d.row
	tell, news := d.pushed(now, row.Pushback)
	is := gist{row.Phi, row.Avoid, row.Mode, row.State == wire.Dim, row.Outage.State}
	changed := is.differs(d.told)
	if changed {
		d.told = is
	}
	if was := d.toldBack.Float(); row.Back.Float() > was+backNews || row.Back.Float() < was-backNews || row.Back == 0 && was > 0 {
		d.toldBack, tell = row.Back, true
	}
	if is, was := row.Outage.ProbeChance.Float(), d.toldGate.Float(); row.Outage.State != model.NoOutage && max(is, was) > (1+probeChanceNews)*min(is, was) {
		d.toldGate, tell = row.Outage.ProbeChance, true
	}
	if is := float32(row.Spillover); is != d.spill {
		d.spill, tell = is, true
	}
	if row.Relief != d.relief { // reporters only: without gossip, and the others make no calls
		d.relief, tell = row.Relief, true
	}
	origin := n.origin()
	if v := s.views.Get(d.endpoint); v != nil && n.follows(s, row) {
		v.take(origin, now, row)
	}
	d.changed = changed || tell
	if !changed && !news {
		return
	}
	if row.Pushback > 0 {
		d.pushback.cast = d.pushback.until
	}
	if err := n.cast(origin, 0, row); err != nil {
		n.stats.malformed(err)
	}
}

// answer sends reporters the verdicts about the endpoints that they report about: changed ones
// at once, since gossip takes some tenths of a second, and all of them when it is their turn.
// The other stewards get what has changed and what is not CLOSED. Rows for one member go
// together, those for its own program first: members of earlier releases follow the first one about an endpoint.
func (s *service) answer(now time.Duration, post *outbox[wire.VerdictRow]) {
	every, trouble := s.refresh()
	for _, c := range s.crews {
		for _, caller := range c.callOrder {
			c.answer(now, caller, every, trouble, post)
		}
	}
	for _, c := range s.crews {
		fellows := trouble && now-c.toldFellows >= every
		if fellows {
			c.toldFellows = now
		}
		for _, d := range c.duties.All() {
			if d.changed || fellows && d.row.State != wire.Closed {
				for _, steward := range s.stewards {
					if !slices.ContainsFunc(post.rows[steward], func(row wire.VerdictRow) bool {
						return row.Service == s.name && row.Endpoint == d.endpoint && row.Program == d.row.Program
					}) {
						post.add(steward, d.row)
					}
				}
			}
			if d.changed {
				d.toldAll = now
			}
			d.ruling = nil
		}
	}
}

// answer tells a member what it has to hear now.
func (s *crew) answer(now time.Duration, c *caller, every time.Duration, trouble bool, post *outbox[wire.VerdictRow]) {
	due := c.asked && now-c.answered >= every
	if due {
		c.asked, c.answered = false, now
	}
	policy, drift := s.policy, uint64(s.odd) // one row carries them
	for i := range c.endpoints {
		d := &c.endpoints[i]
		again := due && (!trouble || now-d.toldAll >= every || s.duties.Len() <= manyEndpoints)
		if again || d.changed || !d.known {
			row := d.row
			row.Policy, row.Drift = policy, drift
			post.add(c.member, row)
			policy, drift, d.known = 0, 0, true
		}
	}
}

// refresh returns how often unchanged verdicts are sent, and whether that is for trouble.
func (s *service) refresh() (every time.Duration, trouble bool) {
	every = refreshClosed
	for _, c := range s.crews {
		if slices.ContainsFunc(c.duties.All(), func(d *duty) bool {
			return d.row.State != wire.Closed || d.row.Pushback > 0 || d.row.Avoid > 0
		}) {
			every, trouble = refreshTrouble, true
		}
	}
	if s.judged() > manyEndpoints {
		every *= 2
	}
	return every, trouble
}

// phiNews is by which part phi must change for members to hear of it at once. Where it moves all the time, they hear it with the
// next answer.
const phiNews = .25

// gist is the part of a verdict whose changes members hear of at once.
type gist struct {
	phi, avoid model.Phi
	mode       coord.Mode
	dim        bool
	outage     model.OutageState
}

func (r *Said) gist() gist { return gist{r.Phi, r.Avoid, r.Mode, r.State == wire.Dim, r.Outage.State} }

// differs reports whether two verdicts of a steward lead members to do clearly different things, apart from pushbacks. What only
// members of earlier releases follow can wait until it is their turn.
func (a gist) differs(b gist) bool {
	phi, was := a.phi.Float(), b.phi.Float()
	return max(phi, was) > (1+phiNews)*min(phi, was) || (a.phi == model.PhiFull) != (b.phi == model.PhiFull) || a.mode != b.mode || a.dim != b.dim || a.avoid != b.avoid ||
		a.outage != b.outage
}

// cast sends a steward's verdict of some age to all members.
func (n *Member) cast(by wire.Origin, age time.Duration, row *wire.VerdictRow) error {
	data, err := wire.AppendVerdicts(nil, &wire.Verdicts{Origin: by, Age: age, Rows: []wire.VerdictRow{*row}})
	if err != nil {
		return err
	}
	// Names may contain any byte. With the lengths in front the key is unambiguous.
	key := string(binary.LittleEndian.AppendUint32([]byte{byte(len(by.Member)), byte(len(row.Service))}, row.Program)) + by.Member + row.Service + row.Endpoint
	n.out.Casts = append(n.out.Casts, Cast{key, data})
	return nil
}

func micro(d time.Duration) time.Duration { return d.Truncate(time.Microsecond) }
