package member

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// These constants say how long verdicts count, and how advice fades without them.
const (
	validTrouble = 5 * time.Second
	validClosed  = 15 * time.Second
	holdFor      = 10 * time.Second // how long the last restriction is kept without verdicts
	provenWell   = 3                // successes after which a member that is alone lifts it
	lately       = 5 * time.Second  // how long a member waits for stewards that it has lost
	shakyFor     = 10 * time.Second // how long after the evidence for a restriction Advice.Shaky has it
	wellStep     = time.Second      // Advice.Well moves in steps of at least this
	wellGap      = 13 * time.Second // longest gap that Advice.WellFrom ignores: twice refreshClosed, and some time to spare
)

// view is what a member knows about one endpoint: the newest verdict of each steward, and the
// advice that follows from them.
type view struct {
	endpoint string
	held     []held        // at most one per steward
	voices   quorum.Voices // stewards that mention the endpoint

	plain         plain         // of the last advice
	advice        *model.Advice // all of it if it had more than that, else usual; never changed, only replaced, since others keep it
	coordinatedAt time.Duration
	coordinated   bool // two verdicts have been fresh at some time
	illSince      bool // two stewards have seen most attempts fail since Advice.Well
	lost          container.Sparse[loss]

	usage // zero unless this member uses the endpoint
}

// plain is all that advice says while nothing is wrong. Mostly a view keeps no more of it, since it is a fifth of the whole.
type plain struct {
	well, wellFrom, slowFrom time.Duration
	speed                    model.Speed
	usual                    float64
	fleet, failing           int32
	spillover                float32
	fresh                    uint8
	relief                   model.Share
	told, answers, lately    bool
}

func plainOf(a *model.Advice) plain {
	return plain{a.Well, a.WellFrom, a.SlowFrom, a.Speed, a.Usual, int32(a.Fleet), int32(a.Failing), a.Spillover, uint8(a.Fresh), a.Relief, a.Told, a.Answers, a.Lately}
}

// advice returns advice that says no more.
func (p *plain) advice() model.Advice {
	return model.Advice{
		Phi: model.PhiFull, Well: p.well, WellFrom: p.wellFrom, SlowFrom: p.slowFrom, Speed: p.speed, Usual: p.usual, Fleet: int(p.fleet),
		Failing: int(p.failing), Fresh: int(p.fresh), Relief: p.relief, Spillover: p.spillover, Told: p.told, Answers: p.answers, Lately: p.lately,
	}
}

// last returns the last advice.
func (v *view) last() model.Advice {
	if v.advice == usual {
		return v.plain.advice()
	}
	return *v.advice
}

// loss is how things stood when fewer than two verdicts were fresh any more. Phi is kept for a while, and then relaxed.
type loss struct {
	is         bool
	phi        model.Phi
	at         time.Duration
	ok, failed uint64 // this member's counters
}

// usual is the advice about an endpoint of which nothing is known.
var usual = &model.Advice{Phi: model.PhiFull}

// Name returns the endpoint's name.
func (v *view) Name() string { return v.endpoint }

// keep forgets the verdicts of members that are not stewards any more.
func (v *view) keep(stewards []string) {
	v.held = slices.DeleteFunc(v.held, func(h held) bool { return !slices.Contains(stewards, h.origin.Member) })
}

// take keeps a verdict if it is newer than the last one from the same steward. It reports
// whether it is, and whether the decision in it differs.
func (v *view) take(o wire.Origin, asOf time.Duration, row *wire.VerdictRow) (newer, changed bool) {
	at := slices.IndexFunc(v.held, func(h held) bool { return h.origin.Member == o.Member })
	next := hold(o, asOf, row)
	if at < 0 {
		changed = next.prolongs(asOf-pushNews) || row.State != wire.Closed || row.Avoid > 0
		v.held = append(append(make([]held, 0, len(v.held)+1), v.held...), next) // append alone would make room for four
		return true, changed
	}
	h := &v.held[at]
	if !o.Newer(h.origin) {
		return false, false
	}
	changed = next.prolongs(h.ends) || next.row.gist().differs(h.row.gist())
	*h = next
	return true, changed
}

// heardVerdicts takes in another steward's verdicts and follows them at once. If it is the
// first to bring a change, the member passes it on to all members.
func (n *Member) heardVerdicts(now time.Duration, m *wire.Verdicts) {
	from := m.Origin.Member
	switch {
	case from == n.self: // an echo, or a forgery: continue above its sequence number
		if m.Origin.Incarnation == n.incarnation && m.Origin.Seq < 1<<62 {
			n.seq = max(n.seq, m.Origin.Seq)
		}
		n.stats.Repeated++
		return
	case !n.roster.Has(from):
		n.stats.Drop(DropStranger)
		return
	}
	n.heardLevels(m)
	for _, row := range m.Rows {
		s := n.known(now, row.Service, from, from, DropNotSteward)
		if s == nil {
			continue
		}
		v := n.heardView(now, s, row.Endpoint, from)
		if v == nil {
			continue
		}
		row.Service, row.Endpoint = s.name, v.endpoint // the same names, without the copies that came with the message
		row.Phi = max(row.Phi, 1)                      // phi 0 would stop even the probes, and the endpoint could never recover
		asOf := now - m.Age
		for _, c := range s.crews {
			if d := c.duties.Get(row.Endpoint); d != nil && row.Concerns(c.program) {
				d.law.Heard(asOf, m.Origin, row.Phi)
			}
		}
		if !n.follows(s, &row) {
			n.stats.Verdicts++
			continue
		}
		if row.Policy != 0 && (row.Program != 0 || n.roster.Program(n.self) == "") {
			s.claimed(m.Origin, asOf, &row)
		}
		row.Policy, row.Drift = 0, 0 // whoever hears it from this member may run another program
		newer, changed := v.take(m.Origin, asOf, &row)
		if !newer {
			n.stats.Repeated++
			continue
		}
		n.stats.Verdicts++
		if changed {
			_ = n.cast(m.Origin, m.Age, &row) // a row that came by a message fits into one
		}
		if s.used {
			n.adviseOn(now, s, v)
		}
	}
}

// advise works out the advice about every endpoint of a service in use.
func (n *Member) advise(now time.Duration, s *service) {
	if !s.used {
		return
	}
	for _, v := range s.views.All() {
		n.adviseOn(now, s, v)
	}
}

func (n *Member) adviseOn(now time.Duration, s *service, v *view) {
	next := s.next(now, v, n.roster.Len())
	// While a restriction is in force it is published every tick, because errors tell the age
	// of its evidence. Otherwise only changes are.
	if !next.InForce() && next == v.last() {
		return
	}
	v.plain, v.advice = plainOf(&next), new(next) // a copy, so that only what is published is allocated
	n.out.Advice = append(n.out.Advice, Advice{s.name, v.endpoint, v.advice})
	if next == v.plain.advice() {
		v.advice = usual
	}
}

// next turns the fresh verdicts into advice. Of phi and of the retry mode it takes the second
// most restrictive value, so that no single steward decides anything. A verdict that rests on a
// single reporter binds only that reporter.
func (s *service) next(now time.Duration, v *view, members int) model.Advice {
	if members < 2 {
		return v.fade(now, 0, true)
	}
	var fresh [quorum.Stewards]*held
	var eased [quorum.Stewards]held // copies of those that do not restrict this member
	n := 0
	for i := range v.held {
		h := &v.held[i]
		if !h.fresh(now) || n == len(fresh) || h.elsewhere(v.target) {
			continue
		}
		if alone, spares := h.row.Reporters == 1 && !v.reporting(now), aggregator.Spares(h.row.Patience, v.timeout); !h.usual() && (alone || spares) {
			other := &eased[n]
			*other = *h
			other.row.Phi, other.row.Mode, other.row.Outage = model.PhiFull, coord.RetryAll, model.Outage{}
			if alone && v.advice.Avoid == 0 { // otherwise there are few reporters because members avoid the endpoint
				other.row.Avoid = 0
			}
			h = other
		}
		fresh[n] = h
		n++
	}
	if n < 2 {
		return v.fade(now, n, false)
	}
	v.lost.Set(loss{})
	// The second value in any order is one that no single steward can decide.
	f := fresh[:n]
	second := func(less func(a, b *Said) int) *held {
		for i := 1; i < len(f); i++ { // a stable sort, which for three costs a fraction of that of package slices
			for j := i; j > 0 && less(&f[j].row, &f[j-1].row) < 0; j-- {
				f[j], f[j-1] = f[j-1], f[j]
			}
		}
		return f[1]
	}
	l0 := second(func(a, b *Said) int { return cmp.Compare(a.L0, b.L0) }).row.L0
	a := model.Advice{Fresh: n, Lately: true}
	a.Well, a.WellFrom = v.well(f)
	a.Answers, a.Told = answers(f, v.knows), v.knows
	v.coordinated, v.coordinatedAt = true, now
	a.Speed = model.Speed{Lately: second(func(a, b *Said) int { return cmp.Compare(b.Latency, a.Latency) }).row.Latency, Usually: l0}
	a.SlowFrom = second(func(a, b *Said) int { return cmp.Compare(a.SlowFrom, b.SlowFrom) }).row.SlowFrom
	a.Mode = second(func(a, b *Said) int { return cmp.Compare(b.Mode, a.Mode) }).row.Mode
	a.Failing = scale(second(func(a, b *Said) int { return cmp.Compare(b.Failing, a.Failing) }).row.Failing)
	a.Phi = second(func(a, b *Said) int { return cmp.Compare(a.Phi, b.Phi) }).row.Phi
	a.Outage = second(func(a, b *Said) int { return b.outage().Compare(a.outage()) }).row.outage()
	back := heldBack(f)
	if back > 0 && a.Phi == model.PhiFull && mixOf(f, model.PhiFull-back) != (model.Mix{}) {
		a.Phi, a.Told = model.PhiFull-back, false // no member can see by itself how many calls of higher classes there are
	}
	if a.Told && a.Phi < model.PhiFull && back == 0 { // its own window says how many retries there is room for
		a.Mode = coord.RetryAll
	}
	if a.InForce() {
		a.Mix = mixOf(f, a.Phi)
	}
	avoid := second(func(a, b *Said) int { return cmp.Compare(b.Avoid, a.Avoid) })
	if was := v.advice; avoid.row.Avoid > 0 {
		a.Avoid, a.Fault, a.Avoiding = avoid.row.Avoid, avoid.row.Fault, was.Avoiding
		if was.Avoid == 0 {
			a.Avoiding = &model.Avoiding{AvoidedOn: avoid.evidence(), AvoidedAt: now}
		}
	}
	a.Usual = usualOf(&second(func(a, b *Said) int { return cmp.Compare(a.Demand, b.Demand) }).row)
	a.Fleet = fleetOf(&second(func(a, b *Said) int { return cmp.Compare(b.Reporters, a.Reporters) }).row)
	a.Spillover = second(func(a, b *Said) int { return cmp.Compare(b.Spillover, a.Spillover) }).row.Spillover
	a.Relief = v.relief(now, f)
	a.Until = v.until(now, f)
	if a.InForce() {
		by := decisive(f, &a)
		a.Source, a.AsOf, a.Evidence = model.SourceCluster, by.asOf, by.evidence()
	}
	if a.Phi == model.PhiFull && !a.Told && s.own > 1 {
		a.Shaky = v.shaky(now)
	}
	return a
}

// shaky returns the last advice that held back calls, if that was a moment ago.
func (v *view) shaky(now time.Duration) *model.Advice {
	last := cmp.Or(v.advice.Shaky, v.advice)
	if last.Phi == model.PhiFull || now-last.AsOf > shakyFor {
		return nil
	}
	return last
}

// usualOf returns how many calls a second a member makes on average, rounded so that it changes seldom.
func usualOf(row *Said) float64 {
	if row.Demand == 0 || row.Reporters == 0 {
		return 0
	}
	return math.Exp2(math.Round(math.Log2(float64(row.Demand) / 1000 / float64(row.Reporters))))
}

// fleetOf returns how many members call the endpoint, rounded so that it changes seldom.
func fleetOf(row *Said) int {
	if row.Reporters == 0 {
		return 0
	}
	return 1 << bits.Len(uint(row.Reporters-1))
}

// answers reports whether two stewards see the endpoint answer. A member that knows enough by itself would notice a queue later for that. So
// for it they must also see that calls vanish: a fifth get no answer, and the others get theirs as soon as ever.
func answers(fresh []*held, knows bool) bool {
	n := 0
	for _, h := range fresh {
		r := &h.row
		vanish := r.Phi == model.PhiFull && r.Latency <= r.SlowFrom && r.Silent*5 >= r.Outcomes
		if r.Outcomes > 0 && r.Failures*10 < r.Outcomes*9 && (!knows || vanish) {
			n++
		}
	}
	return n > 1
}

// relief returns how much relief two stewards want at least. A verdict that rests on a single reporter binds only that
// reporter. Stewards of earlier releases want none.
func (v *view) relief(now time.Duration, fresh []*held) model.Share {
	var told quorum.Largest[model.Share]
	for _, h := range fresh {
		if h.row.Reporters != 1 || v.reporting(now) {
			told.Add(h.row.Relief)
		}
	}
	return told.Second
}

// well returns the latest time as of which two stewards have seen most attempts succeed, and
// since when they have seen that without a gap. It moves in steps, because the advice would
// otherwise change every tick.
func (v *view) well(fresh []*held) (at, from time.Duration) {
	var seen quorum.Largest[time.Duration]
	ill := 0
	for _, h := range fresh {
		switch {
		case h.row.Outcomes == 0:
		case h.row.Failures > h.row.Outcomes/2:
			ill++
		default:
			seen.Add(h.asOf - h.row.Window) // everything in the verdict ended after this time
		}
	}
	second := seen.Second
	v.illSince = v.illSince || ill > 1
	was := &v.plain
	switch {
	case second-was.well < wellStep:
		return was.well, was.wellFrom
	case v.illSince || second-was.well > wellGap:
		v.illSince = false
		return second, second
	}
	return second, was.wellFrom
}

// fade returns the advice while the cluster is silent. The last phi is kept for ten seconds and
// then doubles every second until it is 1 again; meanwhile retries are off. A member that is
// left alone lifts the restriction sooner if some of its own calls have succeeded and none has
// failed. Nothing is kept of what the member was only told. A pushback ends when it was to end. First attempts go on to avoid
// the endpoint for as long as new stewards may need to speak. After that the member decides by itself, like a process without a
// cluster.
func (v *view) fade(now time.Duration, fresh int, alone bool) model.Advice {
	a := model.Advice{
		Phi: model.PhiFull, Fresh: fresh, SlowFrom: v.plain.slowFrom, Speed: v.plain.speed, Well: v.plain.well, WellFrom: v.plain.wellFrom, Until: notYet(now, v.advice.Until),
		Lately: v.coordinated && now-v.coordinatedAt < lately,
	}
	if was := v.advice; a.Lately && !alone {
		a.Avoid, a.Fault, a.Avoiding = was.Avoid, was.Fault, was.Avoiding
	}
	ok, failed := v.lastTotals.OK, v.lastTotals.FailSlow+v.lastTotals.FailFast
	lost := v.lost.Get()
	if !lost.is {
		lost = loss{true, v.advice.Phi, now, ok, failed}
		if v.plain.told {
			lost.phi = model.PhiFull
		}
	}
	if alone && ok >= lost.ok+provenWell && failed == lost.failed {
		lost.at = min(lost.at, now-holdFor)
	}
	v.lost.Set(lost)
	phi := lost.phi
	if gone := now - lost.at; gone > holdFor {
		doublings := min(int((gone-holdFor)/time.Second)+1, 17)
		phi = model.PhiOf(min(phi.Float()*float64(uint32(1)<<doublings), 1))
	}
	if phi == model.PhiFull {
		if !a.Lately {
			a.Told, a.Lately = true, true
		}
		return a
	}
	a.Phi, a.Mode, a.Source, a.Mix = phi, coord.RetryNone, v.advice.Source, v.advice.Mix
	a.AsOf, a.Evidence = v.advice.AsOf, v.advice.Evidence
	return a
}
