// Package outlier finds the endpoints that first attempts should avoid because their siblings do much
// better: one pod of many that refuses, hangs or hardly works. One that is only slower gets fewer calls. Like
// package law it is pure: each tick it takes the sums of what is known about a set of siblings, and returns for each of
// them the share of its first attempts that should go to the others. (Siblings are endpoints that are equally near.)
//
// The stewards of a service run it on the reports of all members, so that a whole fleet avoids a bad
// pod after half a second, although each member has made only a few calls there. A member also runs it
// on its own calls, which finds pods that only this member cannot reach, and works without a cluster.
//
// # Rules
//
//  1. An endpoint is avoided if its siblings show that the trouble is its own: attempts pile up there or
//     fail, and at the others they do not. That answers take long accuses no endpoint, as long as it works off
//     in two seconds what it has to do.
//  2. It keeps one first attempt in two seconds, of all members together. When a few in a row are as
//     good as those of its siblings, it gets twice as many, and so on, until it has all of them. One
//     that is not takes it back to the start.
//  3. The others get no more than they have room for. If their capacity is known, that is what is
//     free of it. Otherwise they first get a third more than their own calls, or half if one of three
//     does not work and the others are well, and then more for as long as they bear it with ease.
//  4. Nothing new is avoided while the siblings are overloaded, or if about half of
//     the calls avoid endpoints already. That is the affair of package law.
//  5. An endpoint that has more to do than its siblings gets fewer calls, until it has no more; see package relief.
//
// # Rejected alternatives
//
//   - Compare mean latencies: of a few answers one is a report now and then, and a healthy pod was avoided a fifth of the
//     time.
//   - Avoid an endpoint that is slow: it still did half of its work, and without it the others were overloaded.
//   - Draw endpoints by their latency: an endpoint that refuses at once is quick, and attracts calls.
//   - Take the state of package law as evidence: it needs timeouts to find a hung endpoint, and an
//     endpoint that had refused stayed out for half a minute after its recovery.
//   - Avoid as many endpoints as are bad: with half of ten pods refusing, the others broke down too.
package outlier

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/model"
)

// The constants of the rule.
const (
	few  = .2  // share of the calls that may avoid endpoints on weaker evidence
	most = .55 // share of the calls that may avoid endpoints at all. One of two may be avoided, even if it happens to get a little more than half

	failsMore  = .2  // share of failures beyond the usual that makes an endpoint bad
	failsLeast = 3   // failures that are needed at least
	soonMore   = .25 // the same two for the last two ticks alone
	soonLeast  = 3.
	rowLeast   = 3    // failures in a row that are needed at least
	rowChance  = 2e-4 // of such a row, given how often the siblings fail
	mostFail   = .25  // if the siblings fail more often, all are in trouble
	longMore   = .4   // share of long answers beyond the usual with which an endpoint is slow
	queues     = 4    // attempts under way for each success of two ticks that are no more than a queue. An endpoint with more hardly works

	probes       = .5   // first attempts a second that a bad endpoint keeps, at most
	probesOfAll  = .004 // and of all first attempts
	stepAfter    = time.Second
	stepOutcomes = 3
	steady       = 1.3              // the share for probes changes only if it is off by this factor
	mostPauses   = 8                // ticks; see sibling.pauses
	patience     = 10 * time.Second // after this time one outcome is enough for a step

	windowLeast = time.Second // outcomes count for this long, or longer if there are few
	windowMost  = 10 * time.Second
	windowHolds = 30. // outcomes
	rateOver    = 2 * time.Second
	longOver    = 10 * time.Second
	shareOver   = 30 * time.Second // long, because fewer calls go to a bad endpoint even before it is found

	roomFirst  = .35 // of the siblings' own calls
	roomEasy   = .5  // as much as one of three pods needs, if it is the first and the others have no trouble at all
	roomGrows  = .05 // a second
	roomDimmed = .5  // what is left of it after a second in which a sibling is dimmed
	roomTight  = .85 // the same if half of them are strained
	useMost    = .95 // of a known capacity
	slack      = 1.2 // times the room that is needed, which varies by chance
)

// Endpoint is what is known about one endpoint after a tick. Counts are of the tick.
type Endpoint struct {
	Name       string
	Wanted     float64 // first attempts that came here
	Relief     float64 // the share of those drawn for it that went elsewhere; see package relief
	OK, Failed float64 // attempts that ended
	Slow       float64 // of Failed, those that took long
	Long       float64 // successes that took clearly longer than they usually do
	Waiting    float64 // attempts under way at the end of the tick
	Capacity   float64 // requests a second; 0: unknown
	Dimmed     bool    // the cluster has found it to be overloaded
	Strained   bool    // most successes took longer than when all is well
}

// Tier is the state of a set of siblings. The zero value is ready to use. It is not safe for
// concurrent use.
type Tier struct {
	siblings container.SortedTable[*sibling]
	now      time.Duration
	ticked   bool
	rate     float64 // first attempts a second at all siblings
	spare    float64 // what the others take in addition, as a share of their own calls
}

type sibling struct {
	name     string
	seen     bool
	share    float64 // of all first attempts that it gets if nobody avoids it
	recent   outcomes
	last     [2]outcomes // the last two ticks
	inRow    float64     // failures since the last tick with a success
	waiting  float64
	long     float64 // attempts under way in the last seconds before it was avoided, on average
	piling   int     // ticks in a row in which too many attempts were under way
	pauses   int     // for how many of them that is no fault, since it has passed by itself before
	capacity float64
	dimmed   bool
	strained bool

	fault  model.Fault
	keeps  float64       // the share of its first attempts that it gets; 1 if nobody avoids it
	since  time.Duration // when keeps last changed
	lasted bool          // the fault is known to be more than a pause
	avoid  model.Phi     // as last returned
}

// Name returns the endpoint's name.
func (s *sibling) Name() string { return s.name }

type outcomes struct {
	ok, long, failed float64
	quick            float64 // of failed, those that did not take long
}

func (o *outcomes) ended() float64 { return o.ok + o.failed }

func (o *outcomes) failing() float64 { return o.failed / max(o.ended(), 1) }

func (o *outcomes) late() float64 { return o.long / max(o.ok, 1) }

// Step takes one tick. Endpoints that it does not name are forgotten. It returns how many seconds the tick
// took, or 0 if no time has passed; then it changes nothing.
func (t *Tier) Step(now time.Duration, endpoints []Endpoint) (dt float64) {
	dt = (now - t.now).Seconds()
	if !t.ticked {
		dt = .25
	}
	if dt <= 0 {
		return 0
	}
	t.ticked, t.now = true, now
	t.take(endpoints, dt)
	if t.siblings.Len() < 2 {
		for _, s := range t.siblings.All() { // it may have been avoided before the others went away
			s.keeps, s.avoid = 1, 0
		}
		return dt
	}
	u, o := t.usual(), t.others()
	for _, s := range t.siblings.All() {
		// Long polls do not pile up, and an endpoint that has just started has none.
		s.waiting = max(s.waiting-max(s.long-u.waiting, 0), 0)
		if s.keeps == 1 {
			t.judge(s, &u, &o)
		} else {
			t.probe(s, &u)
		}
	}
	t.settle(dt)
	return dt
}

// Avoid returns the share of the endpoint's first attempts that should go to its siblings, and why.
func (t *Tier) Avoid(name string) (model.Phi, model.Fault) {
	if s := t.siblings.Get(name); s != nil && s.avoid > 0 {
		return s.avoid, s.fault
	}
	return 0, model.FaultNone
}

// Standing is how an endpoint stands among its siblings.
type Standing struct {
	Share   float64 // of all first attempts that it gets if nobody avoids it
	Avoided bool    // it has a fault, whether or not the others have room for its calls
	Refused float64 // attempts that have failed in the last two ticks, and did not take long
}

// Standing returns that of an endpoint which the last Step has named.
func (t *Tier) Standing(name string) Standing {
	s := t.siblings.Get(name)
	return Standing{s.share, s.keeps != 1, s.soon().quick}
}

// Rate returns how many first attempts a second all siblings get.
func (t *Tier) Rate() float64 { return t.rate }

// take adds the counts of a tick that took dt seconds.
func (t *Tier) take(endpoints []Endpoint, dt float64) {
	for _, s := range t.siblings.All() {
		s.seen = false
	}
	wanted := 0.
	for i := range endpoints {
		e := &endpoints[i]
		s := t.siblings.Get(e.Name)
		if s == nil {
			s = t.add(e)
		}
		s.seen = true
		wanted += e.Wanted
	}
	t.drop()
	t.rate += (wanted/dt - t.rate) * (1 - math.Exp(-dt/rateOver.Seconds()))
	avoided := t.avoided()
	for i := range endpoints {
		e := &endpoints[i]
		t.siblings.Get(e.Name).take(e, t.rate, dt)
	}
	t.learn(endpoints, dt, avoided)
}

// add adds an endpoint. It is taken to get as many first attempts as the others do on average.
func (t *Tier) add(e *Endpoint) *sibling {
	n := float64(t.siblings.Len() + 1)
	for _, s := range t.siblings.All() {
		s.share *= (n - 1) / n
	}
	s := &sibling{name: e.Name, keeps: 1, share: 1 / n, long: e.Waiting, since: t.now}
	t.siblings.Set(s)
	return s
}

// drop forgets the endpoints that are gone. The others share out what these got.
func (t *Tier) drop() {
	had, left := t.siblings.Len(), 0.
	t.siblings.DropFunc(func(s *sibling) bool { return !s.seen })
	if t.siblings.Len() == had {
		return
	}
	for _, s := range t.siblings.All() {
		left += s.share
	}
	for _, s := range t.siblings.All() {
		s.share /= max(left, .001)
	}
}

func (s *sibling) take(e *Endpoint, rate, dt float64) {
	if s.keeps == 1 {
		window := min(max(windowHolds/(s.share*rate+.001), windowLeast.Seconds()), windowMost.Seconds())
		keep := math.Exp(-dt / window)
		s.recent.ok *= keep
		s.recent.failed *= keep
		s.recent.long *= keep
		s.long += (e.Waiting - s.long) * (1 - math.Exp(-dt/longOver.Seconds()))
	}
	s.last[0], s.last[1] = s.last[1], outcomes{e.OK, e.Long, e.Failed, e.Failed - e.Slow}
	s.recent.ok += e.OK
	s.recent.failed += e.Failed
	s.recent.long += e.Long
	if s.inRow += e.Failed; e.OK > 0 {
		s.inRow = 0
	}
	s.waiting = e.Waiting
	s.capacity, s.dimmed, s.strained = e.Capacity, e.Dimmed, e.Strained
}

// learn takes in which part of the first attempts each endpoint gets. Those that are avoided keep
// theirs, and the others share the rest.
func (t *Tier) learn(endpoints []Endpoint, dt, avoided float64) {
	wanted := 0.
	for i := range endpoints {
		if s := t.siblings.Get(endpoints[i].Name); s.keeps == 1 {
			wanted += endpoints[i].unrelieved()
		}
	}
	if wanted == 0 {
		return
	}
	weight := (1 - math.Exp(-dt/shareOver.Seconds())) * min(wanted/(t.rate*dt+.001), 1)
	for i := range endpoints {
		if s := t.siblings.Get(endpoints[i].Name); s.keeps == 1 {
			s.share += (endpoints[i].unrelieved()/wanted*(1-avoided) - s.share) * weight
		}
	}
}

// unrelieved returns how many first attempts would have come without relief.
func (e *Endpoint) unrelieved() float64 { return e.Wanted / (1 - e.Relief) }

// avoided returns the share of all first attempts that is meant for endpoints that are avoided.
func (t *Tier) avoided() (sum float64) {
	for _, s := range t.siblings.All() {
		if s.keeps < 1 {
			sum += s.share
		}
	}
	return min(sum, 1)
}

// usual is how most siblings do.
type usual struct{ failing, soon, late, waiting float64 }

func (t *Tier) usual() (u usual) {
	var failing, soon []float64
	waiting := make([]float64, 0, t.siblings.Len())
	var all outcomes
	for _, s := range t.siblings.All() {
		waiting = append(waiting, s.waiting)
		if o := s.soon(); o.ended() >= 1 {
			soon = append(soon, o.failing())
		}
		if s.recent.ended() >= 1 {
			failing = append(failing, s.recent.failing())
		}
		all.ok += s.recent.ok
		all.long += s.recent.long
	}
	u = usual{median(failing), median(soon), all.late(), median(waiting)}
	u.soon = max(u.soon, u.failing)
	return u
}

// median returns the middle value, or the lower of two middle values. It sorts v.
func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	slices.Sort(v)
	return v[(len(v)-1)/2]
}

// others says how the endpoints do that nobody avoids.
type others struct {
	avoided         float64
	dimmed          bool
	strained, count int
}

func (t *Tier) others() (o others) {
	o.avoided = t.avoided()
	for _, s := range t.siblings.All() {
		if s.keeps < 1 {
			continue
		}
		o.count++
		o.dimmed = o.dimmed || s.dimmed
		if s.strained {
			o.strained++
		}
	}
	return o
}

// judge looks for a fault of an endpoint that is not avoided.
func (t *Tier) judge(s *sibling, u *usual, o *others) {
	fault := t.fault(s, u, o.avoided < few)
	strained, dimmed := o.strained, o.dimmed
	if s.strained {
		strained--
	}
	if s.dimmed {
		dimmed = slices.ContainsFunc(t.siblings.All(), func(x *sibling) bool { return x != s && x.keeps == 1 && x.dimmed })
	}
	if fault == model.FaultNone || u.soon > mostFail || dimmed || 3*strained > o.count || o.avoided+s.share > most {
		return
	}
	if o.avoided == 0 && fault != model.FaultSlow && strained == 0 {
		t.spare = max(roomFirst, min(s.share/(1-s.share), roomEasy))
	}
	o.avoided += s.share
	o.count--
	s.fault, s.lasted = fault, false
	t.keep(s, t.least(s))
}

// fault returns what is wrong with an endpoint, compared with most of its siblings. If few calls avoid
// endpoints, weaker evidence is enough.
func (t *Tier) fault(s *sibling, u *usual, few bool) model.Fault {
	if s.piling++; !t.piles(s, u, few) {
		s.piling = 0
	}
	soon, least := s.soon(), soonLeast
	if u.failing > 0 { // three in a row happen by chance now and then
		least++
	}
	switch {
	case s.piling > s.pauses:
		if soon.long > 0 { // it has answered a moment ago
			return model.FaultSlow
		}
		return model.FaultHangs
	case soon.failed >= least && soon.failing() > tooMany(u.soon, soonMore, soon.ended()):
		return model.FaultFails
	case s.inRow >= rowLeast && math.Pow(max(u.soon, .02), s.inRow) < rowChance:
		return model.FaultFails
	case s.recent.failed >= failsLeast && s.recent.failing() > tooMany(u.failing, failsMore, s.recent.ended()):
		return model.FaultFails
	}
	return model.FaultNone
}

// piles reports whether attempts pile up at an endpoint: many more are under way than it serves. Waiting for a tick
// without any success would cost a slow endpoint's callers .3 s more. One that serves more is slow, but works, and gets
// fewer calls: to avoid it would waste what it can do, which the others may lack. In its first second no endpoint
// is judged in this way, since the first report of a member says what is under way, but not what has ended.
func (t *Tier) piles(s *sibling, u *usual, few bool) bool {
	last := &s.last[1]
	switch {
	case t.now-s.since < windowLeast:
		return false
	case s.waiting <= queues*s.soon().ok:
		return false
	}
	quick := last.ok > 0 && last.late() <= u.late+longMore
	return !quick && s.waiting > 5+2*u.waiting || few && s.waiting > 10+4*u.waiting
}

// soon returns the outcomes of the last two ticks.
func (s *sibling) soon() outcomes {
	a, b := &s.last[0], &s.last[1]
	return outcomes{a.ok + b.ok, a.long + b.long, a.failed + b.failed, a.quick + b.quick}
}

// tooMany returns the share of failures among n outcomes above which an endpoint fails more than its
// siblings, of whose attempts the share usual fails. It leaves room for chance.
func tooMany(usual, more, n float64) float64 {
	return usual + more + 3*math.Sqrt(usual*(1-usual)/max(n, 1))
}

// keep changes which share of its first attempts an endpoint gets, and begins to count anew.
func (t *Tier) keep(s *sibling, share float64) {
	s.keeps, s.since, s.recent, s.piling = min(share, 1), t.now, outcomes{}, 0
	s.last, s.inRow = [2]outcomes{}, 0
}

// least returns the share that is kept for probes.
func (t *Tier) least(s *sibling) float64 {
	return min(probes, probesOfAll*t.rate) / max(s.share*t.rate, .001)
}

// probe judges the attempts that still go to an endpoint which is avoided.
func (t *Tier) probe(s *sibling, u *usual) {
	age, n := t.now-s.since, s.recent.ended()
	if age < stepAfter || n < stepOutcomes && (age < patience || n == 0) {
		return
	}
	bad := s.recent.failing() > tooMany(u.failing, failsMore, n) || s.recent.ok == 0 || s.recent.late() > tooMany(u.late, failsMore, s.recent.ok) || s.waiting > 3+2*u.waiting
	if bad {
		s.lasted = true
		if least := min(t.least(s), .5); s.keeps > steady*least || steady*s.keeps < least {
			t.keep(s, least)
		} else {
			t.keep(s, s.keeps)
		}
		return
	}
	if s.fault != model.FaultFails && !s.lasted {
		s.pauses = min(s.pauses+1, mostPauses)
	}
	s.lasted = true
	t.keep(s, 2*s.keeps)
}

// settle works out how much room the others have, and which share of the calls goes to them.
func (t *Tier) settle(dt float64) {
	o := t.others()
	if o.avoided == 0 {
		t.spare = roomFirst
		for _, s := range t.siblings.All() {
			s.avoid = 0
		}
		return
	}
	own, meant := t.rate*(1-o.avoided), t.rate*o.avoided
	free := 0.
	for _, s := range t.siblings.All() {
		if s.keeps == 1 {
			if s.capacity == 0 {
				free = math.Inf(1)
			}
			free += useMost * s.capacity
		}
	}
	room := (free - own) / max(meant, .001)
	if math.IsInf(free, 1) {
		needed := o.avoided / max(1-o.avoided, .001) // of the others' own calls
		switch {
		case o.dimmed:
			t.spare *= math.Pow(roomDimmed, dt)
		case 2*o.strained >= o.count:
			t.spare *= math.Pow(roomTight, dt)
		case t.spare < slack*needed: // what nobody has sent them they have not borne
			t.spare = min(t.spare+roomGrows*dt, slack*needed)
		}
		room = t.spare / needed
	}
	room = math.Floor(4*min(max(room, 0), 1)) / 4 // in few steps, since each one is gossiped
	for _, s := range t.siblings.All() {
		s.avoid = min(model.PhiOf((1-s.keeps)*room), model.PhiFull-1)
		if s.keeps == 1 {
			s.avoid = 0
		}
	}
}
