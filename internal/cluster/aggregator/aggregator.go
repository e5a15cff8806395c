package aggregator

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

const (
	freshReport  = 5 * time.Second  // how long a reporter counts as present
	lingers      = 2 * time.Second  // how long after its last traffic a reporter's reports still make it present
	freshVerdict = 5 * time.Second  // how long another steward's phi counts
	forgotten    = 30 * time.Second // after which a silent reporter is dropped; if it comes back, it counts as a new member
)

// MaxReporters is the number of members whose reports one steward keeps for one endpoint.
// Reports from any others are refused.
const MaxReporters = 16384

// Steward is the state of the law for one endpoint. Create it with New; the zero value is not
// usable. It is not safe for concurrent use.
type Steward struct {
	born      time.Duration
	reporters container.SortedTable[*reporter]
	peers     []heard

	demand  ewma
	usual   baseline // how long answers take when all is well
	timeout float64  // seconds; the median of how long the reporters' callers wait

	homeLoad float64 // attempts a second of the members that are at home here; see Spillover

	breaker *breaker // nil unless attempts have failed lately

	room    room
	ended   ended          // in the last tick
	blamed  *quorum.Voices // the members that have seen attempts fail; nil until one has
	until   time.Duration  // until when retries wait; see delayRetries
	classes *classes       // nil until a member uses any
	last    decided
}

// decided is what the next step needs of a decision.
type decided struct {
	state     wire.State
	reporters int32
	evidence
}

// heard is what another steward has said last.
type heard struct {
	from wire.Origin
	phi  model.Phi
	at   time.Duration
}

// New returns the state for an endpoint of which a member has just been appointed steward.
func New(now time.Duration) Steward {
	return Steward{born: now, until: now, timeout: coord.DefaultAttemptTimeout.Seconds(), room: newRoom()}
}

// Intake says what Report did with a row.
type Intake uint8

// The results of Report.
const (
	Taken Intake = iota
	Stale        // not newer than the member's last row: replayed, repeated or reordered
	Full         // MaxReporters other members report already
)

// Report takes in a member's row. Only a row that is newer than the member's last one counts,
// so reports may be lost, repeated or reordered.
func (s *Steward) Report(now time.Duration, from wire.Origin, row *wire.ReportRow) Intake {
	r := s.reporters.Get(from.Member)
	switch {
	case r == nil && s.reporters.Len() >= MaxReporters:
		return Full
	case r == nil:
		r = new(reporter)
		r.take(now, from, row, true)
		s.reporters.Set(r)
	case from.Newer(r.origin):
		r.take(now, from, row, from.Incarnation > r.origin.Incarnation) // after a restart it has new counters
	default:
		return Stale
	}
	return Taken
}

// Heard takes in the phi of another steward's verdict, if it is newer than the last one. at is when it was decided.
func (s *Steward) Heard(at time.Duration, from wire.Origin, phi model.Phi) {
	h := heard{from, max(phi, 1), at} // phi 0 would stop the probes too, and so never end
	switch i := slices.IndexFunc(s.peers, func(p heard) bool { return p.from.Member == from.Member }); {
	case i < 0:
		s.peers = append(s.peers, h)
	case from.Newer(s.peers[i].from):
		s.peers[i] = h
	}
}

// Appoint sets who the other stewards of the service are. What former stewards said is
// forgotten.
func (s *Steward) Appoint(stewards []string) {
	s.peers = slices.DeleteFunc(s.peers, func(p heard) bool { return !slices.Contains(stewards, p.from.Member) })
}

// Idle reports whether the state can be dropped, because no member has reported for a while.
func (s *Steward) Idle(now time.Duration) bool {
	return now-s.born > time.Minute && s.reporters.Len() == 0
}

// Reporters returns the number of members whose reports are kept.
func (s *Steward) Reporters() int { return s.reporters.Len() }

// Step takes one tick and returns the decision. relief is which share of the endpoint's calls its siblings take at present.
func (s *Steward) Step(now time.Duration, relief model.Share, t *Pool) Decision {
	s.reporters.DropFunc(func(r *reporter) bool { return now-r.heard >= forgotten })
	t.begin(now, s.reporters.All())
	s.pool(t)
	s.demand.add(t.demand / Tick.Seconds())
	s.delayRetries(t)
	// While most reporters follow an operator's order, nobody would apply a decision. All starts afresh when the order ends.
	if 2*t.count(func(r *part) bool { return r.present(now) && r.ordered }) > t.present {
		s.room, s.breaker = newRoom(), nil
		return s.decide(t, Rested, model.Outage{}, 0)
	}
	x := s.see(t, relief)
	why := s.room.step(now, &x)
	outage := s.stepBreaker(t, &x)
	lately := &s.room.refusal // by some ticks, since in a single one there may be no failure by chance
	if s.last.state == wire.Closed && t.latency.n > 0 && t.slow+t.fast < failing*t.ok && lately.fast < failing*lately.ok {
		s.usual.add(t.latency.value())
	}
	if t.present == 0 && s.last.state != wire.Closed { // in trouble the evidence comes from the last members that were present
		t.present = int(s.last.reporters)
	}
	return s.decide(t, why, outage, x.missing)
}

// see sums up a tick for the law. With what got no answer no reporter counts for more than the one that has the second most.
func (s *Steward) see(t *Pool, relief model.Share) seen {
	now := t.now
	x := seen{
		relief: relief.Float(), wanted: s.demand.value, timeout: s.timeout, present: t.present, inForce: s.inForce(now),
		ok: t.ok, slow: t.slow, fast: t.fast, latency: t.latency.value(),
	}
	var most quorum.Largest[float64]
	for r := range t.all {
		if r.ok > 0 || s.room.silent > 0 && r.tookAt > s.room.silent && now-r.tookAt < lately {
			x.answered++
		}
		if r.fast > 0 {
			x.refused++
		}
		waited, late := r.inVain.Get(), r.trouble.Get().late
		if waited.misses += r.slow; t.ok > 0 {
			waited.misses = 0
		}
		if r.inVain.Set(waited); !r.present(now) {
			continue
		}
		x.under += sub(r.waiting, late)
		n := waited.misses + float64(late)
		x.missing += n
		most.Add(n)
		if late > 0 || r.slow > 0 {
			x.waiting++
		}
	}
	if t.present > 1 {
		x.missing -= most.First - most.Second
	}
	return x
}

// inForce returns the share that members apply: the second most restrictive of the stewards'.
func (s *Steward) inForce(now time.Duration) float64 {
	held := quorum.Largest[model.Phi]{First: model.PhiFull - model.PhiOf(s.room.phi)}
	alone := true
	for _, h := range s.peers {
		if now-h.at < freshVerdict {
			held.Add(model.PhiFull - h.phi)
			alone = false
		}
	}
	if alone {
		return s.room.phi
	}
	return (model.PhiFull - held.Second).Float()
}

// decide puts the state of the law into a decision. missing attempts have had no response in time.
func (s *Steward) decide(t *Pool, why Why, outage model.Outage, missing float64) Decision {
	w := s.ended.and(t.ended)
	s.ended = t.ended
	d := Decision{
		Phi: max(model.PhiOf(s.room.phi), 1), Why: why, Outage: outage,
		L0: seconds(s.usual.value), SlowFrom: seconds(s.thr()), Demand: s.demand.value, Reporters: t.present,
		Failing: t.count(func(r *part) bool { return r.failed > 0 }), Pushback: s.until - t.now, Mix: s.classify(t), Target: t.target,
	}
	switch {
	case d.Phi < model.PhiFull:
		d.State, d.Mode, d.Patience = wire.Dim, coord.RetryNone, seconds(s.timeout)
	case why == Rested:
	case s.room.refusal.bars():
		d.State, d.Mode = wire.NotLoad, coord.RetryNone
	case w.slow+w.fast > failing*w.outcomes() && w.outcomes() >= nobody:
		d.State, d.Grant = wire.NotLoad, math.Round(2*granted*w.ok/w.outcomes())/2
	}
	if outage.State != model.NoOutage && d.State == wire.Closed {
		d.State = wire.NotLoad // members of earlier releases ignore the outage, and keep their local breakers
	}
	if outage.State == model.Unresponsive {
		d.Patience = seconds(s.timeout)
	}
	if why != Rested {
		d.Back = model.ShareOf(s.room.refusal.back)
	}
	e := s.evidence(t, &w, &d, count(missing))
	d.Failures, d.Outcomes, d.Silent = e.failures, e.outcomes, e.silent
	d.Latency, d.Window = e.latency, min(t.now-e.from, wire.MaxSpan)
	s.last = decided{d.State, int32(d.Reporters), e}
	return d
}

// evidence is the outcomes on which a decision rests.
type evidence struct {
	failures, outcomes uint64
	silent             uint64        // of the failures, those that took long
	latency            time.Duration // mean latency of the successes
	from               time.Duration
}

// evidence returns the outcomes of the last window. If the endpoint is in trouble and no attempt has ended, it keeps the
// previous evidence, on which the decision still rests, and the window grows. If there is none, the decision rests on what other
// stewards have seen, or on attempts that are still under way and wait in vain.
func (s *Steward) evidence(t *Pool, w *ended, d *Decision, missing uint64) evidence {
	switch n := count(w.outcomes()); {
	case n == 0 && d.State != wire.Closed && s.last.outcomes > 0:
		return s.last.evidence
	case n == 0 && (d.State == wire.Dim || d.Outage.Down()):
		return cmp.Or(t.inherited(), evidence{missing, missing, missing, 0, t.now - 2*Tick})
	default:
		return evidence{count(w.slow + w.fast), n, count(w.slow), seconds(w.latency.value()), t.now - 2*Tick}
	}
}

// inherited returns the evidence, if any, for what other stewards have decided before an attempt has ended under this one. It is what
// the median reporter was told, so that no single reporter can make it up.
func (t *Pool) inherited() evidence {
	var all []model.Grounds
	for r := range t.all {
		if g := r.trouble.Get().grounds; g.Outcomes > 0 {
			all = append(all, g)
		}
	}
	if len(all) == 0 {
		return evidence{}
	}
	slices.SortFunc(all, func(a, b model.Grounds) int {
		return cmp.Or(cmp.Compare(a.Outcomes, b.Outcomes), cmp.Compare(a.Failures, b.Failures))
	})
	g := all[(len(all)-1)/2]
	return evidence{g.Failures, g.Outcomes, 0, g.Latency, t.now - g.Window}
}

// thr returns the mean latency above which successes are slow: the healthy mean plus a tenth of
// the timeout, but at most eleven times the healthy mean.
func (s *Steward) thr() float64 {
	base := max(s.usual.value, s.room.base)
	if base == 0 {
		return s.timeout / 4
	}
	return base + min(s.timeout/10, 10*base)
}
