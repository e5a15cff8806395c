package script

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// effect is a temporary change of the server or its load. Several effects may be in force at the
// same time. The server then stalls if any of them stalls it, the last load and the last capacity
// count, factors are multiplied, and a request fails if any of them makes it fail.
type effect struct {
	load     float64
	loads    bool
	capacity float64 // 0 leaves the capacity as it is
	factor   float64 // factor of the capacity; 0 means 1
	stalls   bool

	fate  sim.Fate
	share float64     // share of the requests that get this fate
	on    *sim.Member // the member whose requests are affected; nil: all members
}

// begin starts an effect, and ends it after the line's duration, if the line has one.
func (r *run) begin(l *Line, e *effect) {
	r.w.Tracef("%v", l)
	if !e.loads && e.capacity == 0 {
		r.watch.Unhealthy()
	}
	r.effects = append(r.effects, e)
	r.applyEffects()
	if l.For == 0 {
		return
	}
	r.w.After(l.For, func() {
		r.w.Tracef("%s ends", l.Name)
		for i, x := range r.effects {
			if x == e {
				r.effects = append(r.effects[:i:i], r.effects[i+1:]...)
				break
			}
		}
		r.applyEffects()
	})
}

func (r *run) fails(l *Line, how sim.Fate, share float64) {
	e := &effect{fate: how, share: share}
	if l.Target != (Target{}) {
		if e.on = r.resolve(l.Target); e.on == nil {
			return
		}
	}
	r.begin(l, e)
}

func (r *run) cold(l *Line) {
	const least = .3
	e := &effect{factor: least}
	r.begin(l, e)
	for t := warmUpStep; t < l.For; t += warmUpStep {
		r.w.After(t, func() {
			e.factor = least + (1-least)*float64(t)/float64(l.For)
			r.applyEffects()
		})
	}
}

func (r *run) slower(l *Line) {
	r.w.Tracef("%v", l)
	r.watch.Unhealthy()
	r.w.Service(0).Servers[0].Capacity /= l.X
	r.applyEffects()
}

// applyEffects updates the server to the current effects.
func (r *run) applyEffects() {
	s := r.w.Service(0).Servers[0]
	load, capacity, factor, stalled, fails := r.service.Load, s.Capacity, 1., false, false
	for _, e := range r.effects {
		if e.loads {
			load = e.load
		}
		if e.capacity > 0 {
			capacity = e.capacity
		}
		if e.factor > 0 {
			factor *= e.factor
		}
		stalled = stalled || e.stalls
		fails = fails || e.fate != sim.Queued
	}
	if load != r.w.Service(r.upstreams).Load {
		r.w.SetLoad(r.upstreams, load)
		r.disturb() // the aggregators need some time to notice
	}
	if c := capacity * factor; c != s.CapacityNow() {
		s.SetCapacity(r.w, c)
	}
	if stalled != r.watch.stalled {
		if r.watch.stalled = stalled; stalled {
			s.Stall()
		} else {
			s.Resume(r.w)
		}
	}
	if s.Fate = nil; fails || r.floor > 0 {
		s.Fate = r.fate
	}
	if r.overloaded(load, capacity*factor) {
		r.watch.Unhealthy()
	}
	r.watch.settle(r)
}

// fate draws what happens to a request of a member.
func (r *run) fate(m *sim.Member) sim.Fate {
	for _, e := range r.effects {
		if e.fate != sim.Queued && (e.on == nil || e.on == m) && (e.share >= 1 || r.w.FaultRand().Float64() < e.share) {
			return e.fate
		}
	}
	if r.floor > 0 && r.w.FaultRand().Float64() < r.floor {
		return sim.Rejected
	}
	return sim.Queued
}

// overloaded reports whether the server is overloaded, or so busy that some requests will time out
// by chance: the probability that a request is still pending after t falls approximately as exp(-t
// (capacity - load) / workers). With a server in each zone, load is still the whole load, since all
// remaining members may end up in the same zone.
func (r *run) overloaded(load, capacity float64) bool {
	n := &r.server
	spare := (capacity - load) / float64(max(n.Workers, 1)) * r.w.Timeout().Seconds()
	queued := float64(n.Queue) * math.Log(capacity/max(load, 1e-9)) // a short queue refuses some requests by chance
	return load >= .9*capacity || spare < 20 || n.Queue > 0 && queued < 20 || n.SlowWorkers > 0
}

// resolve returns the member that a line names, or nil if there is none.
func (r *run) resolve(who Target) *sim.Member {
	pick := func(l []*sim.Member) *sim.Member {
		if who.I < len(l) {
			return l[who.I]
		}
		return nil
	}
	aggregators := r.w.Aggregators(0)
	switch who.Kind {
	case "member":
		return pick(r.w.Live())
	case "steward":
		return pick(aggregators)
	case "other":
	next:
		for _, m := range r.w.Live() {
			for _, s := range aggregators {
				if s == m {
					continue next
				}
			}
			return m
		}
	}
	return nil
}

// network notes whether the network flips bits. That makes every member a potential liar, and then
// some guarantees do not hold: a healthy endpoint may look unhealthy and, if there is another liar,
// a dead one may look healthy.
func (r *run) network(n sim.Network) {
	if n.Garble > 0 {
		r.garbled = true
		r.watch.Unhealthy()
	}
}

// each calls f for the member or members that a line names. That disturbs the cluster.
func (r *run) each(l *Line, f func(*sim.Member)) {
	r.w.Tracef("%v", l)
	if l.Target.Kind == "all" {
		for _, m := range r.w.Members() {
			f(m)
		}
		return
	}
	if m := r.resolve(l.Target); m != nil {
		r.disturb()
		f(m)
	}
}

// end ends a member with f, unless it is the last live one.
func (r *run) end(l *Line, f func(*sim.Member)) {
	if len(r.w.Live()) > 1 {
		r.each(l, func(m *sim.Member) {
			if m.Serves() { // it may be the last process of an upstream service
				r.watch.Unhealthy()
			}
			f(m)
		})
	}
}

// lieExpiry is the time after which a lie has no effect any more: verdicts expire after at most 15
// s.
const lieExpiry = 20 * time.Second

// lies makes a member begin to lie. The guarantees hold with one liar. With a second one, a healthy
// endpoint may look unhealthy to all members.
func (r *run) lies(l *Line, how func(*sim.Member)) {
	r.each(l, func(m *sim.Member) {
		if r.liar != nil && r.liar != m && (!r.liar.Honest() || r.w.Now()-r.mended < lieExpiry) {
			r.watch.Unhealthy()
		}
		r.liar = m
		how(m)
	})
}

func (r *run) honest(l *Line) {
	r.each(l, func(m *sim.Member) {
		if m == r.liar {
			r.mended = r.w.Now()
		}
		m.LieInReports(nil)
		m.LieInVerdicts(nil)
		m.SendInstead(nil)
		m.Garble(0)
	})
}

func (r *run) lie(l *Line) {
	if l.Target.Kind == "steward" {
		lie := sim.ClaimHealthy
		if l.Word == lieClosed {
			lie = sim.RefuseAll
		}
		r.lies(l, func(m *sim.Member) { m.LieInVerdicts(lie) })
		return
	}
	for _, lie := range sim.Lies() {
		if lie.Name == l.Word {
			r.lies(l, func(m *sim.Member) { m.LieInReports(lie.Report) })
		}
	}
}

// split cuts off the last members: at least one, but not all.
func (r *run) split(l *Line) {
	live := r.w.Live()
	if len(live) < 2 {
		return
	}
	n := min(max(int(l.X*float64(len(live))+.5), 1), len(live)-1)
	far := map[*sim.Member]bool{}
	for _, m := range live[len(live)-n:] {
		far[m] = true
	}
	r.w.Tracef("%v", l)
	r.disturb()
	r.w.Split(func(m *sim.Member) bool { return far[m] }, l.OneWay)
	r.splits++
	if this := r.splits; l.For > 0 {
		r.w.After(l.For, func() {
			if r.splits == this {
				r.heal()
			}
		})
	}
}

// heal ends a split. The sides find each other within 15 s. Until then, and when they do, the
// cluster counts as disturbed.
func (r *run) heal() {
	if r.w.Sides() < 2 {
		return
	}
	r.disturb()
	r.w.After(10*time.Second, r.disturb)
	r.splits++
	r.w.Heal()
}

// mend ends all faults.
func (r *run) mend() {
	r.w.Tracef("all faults end")
	s := r.w.Service(0).Servers[0]
	load := min(r.service.Load, .6*s.Capacity)
	if r.service.Load == 0 {
		load = .6 * s.Capacity
	}
	r.effects = []*effect{{load: load, loads: true}}
	r.applyEffects()
	for _, m := range r.w.Live() {
		m.LieInReports(nil)
		m.LieInVerdicts(nil)
		m.SendInstead(nil)
		m.Garble(0)
	}
	r.w.SetNetwork(sim.Network{})
	r.heal()
	r.disturb()
	if !r.overloaded(load, s.Capacity) && r.upstreamsAlive() {
		r.watch.Mended(r.w)
	}
}

// upstreamsAlive reports whether each upstream service still has a process.
func (r *run) upstreamsAlive() bool {
	for i := range r.upstreams {
		if !r.w.Service(i + 1).Servers[0].HasProcess() {
			return false
		}
	}
	return true
}

func (r *run) disturb() { r.watch.Disturbed(r.w) }
