package guarantee

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// These constants say how long verdicts count, and how advice fades without them. They are copied
// from the design and not taken from the code.
const (
	validTrouble = 5 * time.Second         // validity of a verdict that restricts or grants something
	validClosed  = 15 * time.Second        // validity of a verdict that does neither
	holdFor      = 10 * time.Second        // how long the last phi is held
	slack        = 1300 * time.Millisecond // one step of the fading, and a tick until it shows
	proof        = 3                       // successes after which a member without others need not hold phi
)

// book records what a member has heard from its stewards, in the simplest possible way.
type book struct {
	incarnation uint64
	self        string
	decoder     wire.Decoder
	members     map[string]bool
	stewards    [][]string                 // by service
	heard       map[place]map[string]entry // newest verdicts, by steward
	advised     map[place]*advised
	asked       map[place]*asked
	free        map[place]time.Duration // when nothing was last held back
	silent      map[place]bool          // by the member's own decision nobody was answered, and it has let no more go since
}

// entry is the newest verdict of one steward.
type entry struct {
	origin    wire.Origin
	asOf      time.Duration // by the member's clock
	phi       model.Phi
	mode      coord.Mode
	back      model.Share // share to hold back although phi is 1, if calls have classes
	state     wire.State
	reporters uint64
	until     time.Duration // end of a pushback, by the member's clock
	avoids    bool          // first attempts should avoid the endpoint
	spares    bool          // it does not restrict members that wait for much longer than those that it is for
}

func (e *entry) fresh(now time.Duration) bool {
	if e.state == wire.Closed && e.phi == model.PhiFull && e.mode == coord.RetryAll && !e.avoids {
		return now-e.asOf < validClosed
	}
	return now-e.asOf < validTrouble
}

// advised is a member's advice at the last check, and how it fades.
type advised struct {
	phi    model.Phi
	told   bool // it was only told phi, which is not kept
	until  time.Duration
	fading bool          // there are fewer than two fresh verdicts
	since  time.Duration // since when it fades
	held   model.Phi     // phi at that time
	counts model.Totals  // the member's own calls at that time
	proven bool          // the member has nobody left, and its own calls succeed again
}

func newBook(w *sim.World, m *sim.Member) *book {
	b := &book{
		incarnation: m.Incarnation(), self: m.Name, heard: map[place]map[string]entry{}, advised: map[place]*advised{},
		asked: map[place]*asked{}, free: map[place]time.Duration{}, silent: map[place]bool{},
	}
	for p := range places(w) {
		b.heard[p] = map[string]entry{}
		b.advised[p] = &advised{phi: model.PhiFull}
		b.asked[p] = &asked{}
	}
	return b
}

// told takes over the member's list of members. It forgets the verdicts of members that are not
// stewards by this list.
func (b *book) told(w *sim.World, m *sim.Member) {
	b.members = map[string]bool{}
	for _, name := range m.Peers() {
		b.members[name] = true
	}
	list := quorum.List(m.Peers())
	b.stewards = b.stewards[:0]
	for _, s := range w.Services() {
		b.stewards = append(b.stewards, quorum.Top(list, s.Name))
	}
	for p, heard := range b.heard {
		for name := range heard {
			if !slices.Contains(b.stewards[p.service], name) {
				delete(heard, name)
			}
		}
	}
}

// hear records the verdicts in a message.
func (b *book) hear(w *sim.World, now time.Duration, data []byte) {
	if _, verdicts := wire.Age(data); !verdicts {
		return
	}
	msg, err := b.decoder.Decode(data)
	if err != nil || msg.Verdicts == nil {
		return
	}
	v := msg.Verdicts
	if v.Origin.Member == b.self || !b.members[v.Origin.Member] {
		return
	}
	for i := range v.Rows {
		row := &v.Rows[i]
		p, ok := find(w, row.Service, row.Endpoint)
		if !ok || !slices.Contains(b.stewards[p.service], v.Origin.Member) || !row.Concerns("") { // simulated members tell no program
			continue
		}
		if old, ok := b.heard[p][v.Origin.Member]; ok && !v.Origin.Newer(old.origin) {
			continue
		}
		b.heard[p][v.Origin.Member] = entry{
			v.Origin, now - v.Age, max(row.Phi, 1), row.Mode, row.Back, row.State, row.Reporters, ends(now-v.Age, row.Pushback),
			row.Avoid > 0, spares(w, p, row.Patience),
		}
	}
}

// spares reports whether a verdict that is for callers of the given patience leaves out those of the service, who wait for at
// least four times as long.
func spares(w *sim.World, p place, patience time.Duration) bool {
	return patience > 0 && w.Service(p.service).Timeout >= 4*patience
}

func find(w *sim.World, service, endpoint string) (place, bool) {
	for i, s := range w.Services() {
		if s.Name != service {
			continue
		}
		for j, e := range s.Servers {
			if e.Name == endpoint {
				return place{i, j}, true
			}
		}
	}
	return place{}, false
}

// own records the member's own decision about an endpoint, if it is a steward. It is called at every
// tick, and when the member decides between two ticks.
func (b *book) own(m *sim.Member, w *sim.World, now time.Duration, p place) {
	if !slices.Contains(b.stewards[p.service], b.self) {
		return
	}
	s := w.Service(p.service)
	if d, ok := m.Decided(s.Name, s.Servers[p.endpoint].Name); ok {
		e := entry{asOf: now, phi: d.Phi, mode: d.Mode, back: d.Back, state: d.State, reporters: uint64(d.Reporters), until: ends(now, d.Pushback), spares: spares(w, p, d.Patience)}
		for v := range m.Node().Verdicts(0, s.Name, s.Servers[p.endpoint].Name) {
			if v.Origin.Member == b.self {
				e.avoids = v.Row.Avoid > 0 // which follows from a comparison with other endpoints
			}
		}
		b.heard[p][b.self] = e
		b.silent[p] = d.Why == aggregator.Silent || b.silent[p] && d.Phi < model.PhiFull
	}
}

// advice checks G3 and G4 for one endpoint. The member's phi and retry mode must each be the second most
// restrictive of its stewards' fresh verdicts. With fewer than two fresh verdicts the advice must fade. A member that is only told
// phi may retry.
func (c *Checker) advice(w *sim.World, m *sim.Member, p place) {
	b := c.books[m]
	if b == nil {
		return
	}
	now := m.Local(w.Now())
	a := m.Advice(p.service, p.endpoint)
	was := b.advised[p]
	defer func() { was.phi, was.told, was.until = a.Phi, a.Told, a.Until }()
	c.pushback(w, m, p, now, a)
	if len(b.members) < 2 {
		c.fades(w, m, p, now, a, 0)
		return
	}

	var phis []model.Phi
	var modes []coord.Mode
	var backs []model.Share
	rests := false // a verdict binds only some members: the only reporter, or those that do not wait for long; the book does not know who that is
	for _, e := range b.heard[p] {
		if e.fresh(now) {
			phis, modes, backs = append(phis, e.phi), append(modes, e.mode), append(backs, e.back)
			rests = rests || e.reporters == 1 || e.spares
		}
	}
	if len(phis) < 2 {
		c.fades(w, m, p, now, a, len(phis))
		return
	}
	was.fading = false
	slices.Sort(phis)
	slices.Sort(modes)
	slices.Sort(backs)
	phi, mode, back := phis[1], modes[len(modes)-2], backs[len(backs)-2]
	if back > 0 && phi == model.PhiFull && a.Phi < phi {
		phi -= model.PhiOf(back.Float())
	}
	if a.Told && a.Phi < model.PhiFull && back == 0 {
		mode = coord.RetryAll
	}
	c.check(w, "G3", a.Phi >= phi && a.Mode <= mode,
		"%s: phi %.4f, retries %v; no two of its stewards' fresh verdicts agree on more than %.4f, %v", m.Name, a.Phi.Float(), a.Mode, phi.Float(), mode)
	c.check(w, "G3", rests || a.Phi == phi && a.Mode == mode,
		"%s: phi %.4f, retries %v; the second most restrictive of its stewards' fresh verdicts is %.4f, %v", m.Name, a.Phi.Float(), a.Mode, phi.Float(), mode)
	c.check(w, "G3", c.unwell || liars(w) > 1 || !m.Honest() || m.Tampered() || a.Phi == model.PhiFull,
		"%s: phi %.4f of an endpoint that has been healthy all the time, with %d member(s) broken", m.Name, a.Phi.Float(), liars(w))
}

// reasons checks that advice in force says who decided it, and on what evidence. It checks nothing once
// any message has been forged.
func (c *Checker) reasons(w *sim.World, m *sim.Member, p place) {
	if c.books[m] == nil {
		return
	}
	a, now := m.Advice(p.service, p.endpoint), m.Local(w.Now())
	why := &a.Evidence
	c.check(w, "why", w.Forged() || !a.InForce() || (why.Steward != "") == (a.Source == model.SourceCluster) && why.State != wire.Closed.String() && why.Reporters > 0 && why.Outcomes > 0 && a.AsOf <= now,
		"%s: phi %.4f, retries %v as of %v, %v, because of %+v", m.Name, a.Phi.Float(), a.Mode, a.AsOf, now, *why)
}

// fades checks G4. Without two fresh verdicts the last phi is held for ten seconds and then doubles each
// second. Meanwhile there are no retries. A member that has nobody left need not hold phi once its own
// calls succeed. If the endpoint was not dimmed, nothing may be restricted any more.
func (c *Checker) fades(w *sim.World, m *sim.Member, p place, now time.Duration, a *sim.Advice, fresh int) {
	was := c.books[m].advised[p]
	counts := m.Counted(p.service, p.endpoint)
	if !was.fading {
		was.fading, was.since, was.held, was.counts, was.proven = true, now, was.phi, counts, false
		if was.told {
			was.held = model.PhiFull
		}
	}
	if counts.FailSlow+counts.FailFast == was.counts.FailSlow+was.counts.FailFast && counts.OK >= was.counts.OK+proof {
		was.proven = was.proven || len(c.books[m].members) < 2
	}
	gone := now - was.since
	if was.held == model.PhiFull {
		guarantee := "G4"
		if fresh > 0 {
			guarantee = "G3" // a single voice
		}
		c.check(w, guarantee, a.Phi == model.PhiFull && a.Mode == coord.RetryAll,
			"%s: phi %.4f, retries %v, with fewer than two fresh verdicts", m.Name, a.Phi.Float(), a.Mode)
		return
	}
	least := was.held.Float()
	if steps := math.Floor((gone - holdFor - slack).Seconds()) + 1; steps > 0 {
		least = min(least*math.Exp2(steps), 1)
	}
	c.check(w, "G4", a.Phi >= was.phi && a.Phi.Float() >= least-1./65535,
		"%s: phi %.4f after %.4f, %v after the last two fresh verdicts; at least %.4f is due", m.Name, a.Phi.Float(), was.phi.Float(), gone, least)
	c.check(w, "G4", gone >= holdFor || was.proven || a.Phi == was.held,
		"%s: phi %.4f, %v after the last two fresh verdicts; %.4f is to be held", m.Name, a.Phi.Float(), gone, was.held.Float())
	c.check(w, "G4", a.Phi == model.PhiFull || a.Told || a.Mode == coord.RetryNone,
		"%s: retries %v while advice fades", m.Name, a.Mode)
}
