// Package outlier implements outlier detection and ejection. It finds endpoints that do much worse
// than their siblings, such as one pod of many that refuses, hangs or barely works, and ejects
// them: their first attempts go to the siblings instead. Siblings are endpoints that are equally
// near. An endpoint that is merely slower is not ejected, but gets less traffic; see package
// balancer. The public API calls ejection avoidance.
//
// A Detector is pure. On each tick it takes the counts of a set of siblings, and returns for each
// the share of its first attempts that should go to the others. The aggregators of a service run
// one on the reports of all members, so that the whole fleet ejects a bad pod within half a second,
// although each member has made only a few calls to it. Each member also runs one on its own calls
// (see Local), which finds pods that only this member cannot reach, and works without a cluster.
//
// # Rules
//
//  1. An endpoint is ejected if its siblings show that the fault is its own: attempts pile up or
//     fail there, and not at the others. High latency alone is no fault, as long as the endpoint
//     can work off its backlog in two seconds.
//  2. An ejected endpoint still gets one probe every two seconds, from all members together, and
//     those of balancer.FreeProbes. When a few in a row are as good as the siblings' attempts, its
//     traffic doubles, and so on until it is fully restored. A bad result takes it back to the start.
//  3. The siblings get no more than their spare capacity. If their capacity is unknown, they first
//     get a third more than their own traffic, or half more if one of three endpoints fails and the
//     others are healthy. That grows for as long as their latency stays normal. If they begin to
//     queue or to fail, an ejected endpoint that still serves a part of its calls gets them back.
//  4. No further endpoint is ejected while the siblings are overloaded, or if about half of the
//     traffic is already redirected. That case is left to admission control; see package
//     aggregator. So are timeouts at an endpoint that responds slowly, if the latency of all
//     siblings is close to the timeout.
//
// # Rejected alternatives
//
//   - Comparing mean latencies: in a small sample, one expensive request dominates the mean. A
//     healthy pod was ejected a fifth of the time.
//   - Ejecting a slow endpoint: it still did half of its work, and without it the others were
//     overloaded.
//   - Weighting endpoints by latency: an endpoint that refuses at once is fast, and attracts calls.
//   - Using the state of admission control as evidence: that needs timeouts to find a hung
//     endpoint, and an endpoint that had refused stayed out for half a minute after its recovery.
//   - Ejecting every bad endpoint: with half of ten pods refusing, the others broke down too.
package outlier

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Averaging periods.
const (
	minWindow      = time.Second      // shortest rolling window of outcomes
	maxWindow      = 10 * time.Second // longest one, for endpoints with little traffic
	windowOutcomes = 30.0             // outcomes that the rolling window should hold
	ratePeriod     = 2 * time.Second  // for the rate of first attempts
	inFlightPeriod = 10 * time.Second // for an endpoint's usual in-flight count

	// sharePeriod is the period for an endpoint's share of the traffic. It is long, because
	// a bad endpoint loses traffic even before it is ejected.
	sharePeriod = 30 * time.Second
)

// Endpoint holds one endpoint's counts and state for one tick.
type Endpoint struct {
	Name          string
	FirstAttempts float64 // first attempts that it received
	OK, Failed    float64 // attempts that ended
	SlowFailed    float64 // those of Failed that took long
	SlowOK        float64 // successes that took clearly longer than usual
	InFlight      float64 // attempts in flight at the end of the tick
	Capacity      float64 // requests per second; 0 if unknown
	Throttled     bool    // the cluster throttles it because it is overloaded
	HighLatency   bool    // most successes took longer than they do when it is healthy
	NearTimeout   bool    // its latency exceeds half the caller timeout; only aggregators set this
}

// Detector is the outlier detector for one set of siblings. The zero value is ready to use. It is
// not safe for concurrent use.
type Detector struct {
	siblings container.SortedTable[*sibling]
	now      time.Duration
	ticked   bool
	rate     float64 // first attempts per second at all siblings, averaged over ratePeriod

	// headroom is the redirected traffic that the others may get, as a share of their own. It is
	// reset whenever no endpoint is ejected.
	headroom float64

	// draining is for how many more seconds the siblings may be working off redirected calls. It
	// counts down from drainPeriod once no calls are redirected.
	draining float64
}

// sibling is the detector's state for one endpoint. It is dropped at the first tick that does not
// list the endpoint. Fields whose comments name no way back to normal are set anew on each tick.
type sibling struct {
	name string
	seen bool // it was listed in the current tick

	// share is its share of all first attempts if it is not ejected. It follows the traffic over
	// sharePeriod, and does not change during an ejection and while no sibling gets calls.
	share float64

	// recent is the rolling window, which decays within maxWindow even without calls. During an
	// ejection it is cleared at each step of the recovery instead.
	recent outcomes
	last   [2]outcomes // the last two ticks

	load load // shows whether it has room for the calls of an ejected sibling

	// failureStreak counts the failures since the last tick with a success. Without calls it stays,
	// which can only hasten the ejection of an endpoint whose next attempts fail too.
	failureStreak float64

	inFlight      float64 // attempts in flight
	usualInFlight float64 // their mean over inFlightPeriod; it is frozen during an ejection
	pileUpTicks   int     // consecutive ticks with too many attempts in flight; any other resets it

	// toleratedTicks is how many of those are tolerated, as earlier pile-ups cleared by themselves.
	// It is reset toleranceExpiry after lastPileUp.
	toleratedTicks int
	lastPileUp     time.Duration // when pileUpTicks was last above 0

	capacity    float64
	throttled   bool
	highLatency bool
	nearTimeout bool

	// admitted is the share of its first attempts that it gets, and 1 if it is not ejected. Good
	// probes restore it, which takes minutes at one call a second. It has no back-off, so an earlier
	// ejection does not prolong the next. See staleAfter for a process without calls.
	admitted   float64
	since      time.Duration // when admitted last changed
	fault      inspect.Fault // each ejection sets it anew
	persistent bool          // the fault is more than a brief pause; each ejection resets it
	working    bool          // its last probes show that it can relieve its siblings; each ejection resets it
	redirected model.Ratio   // share of its first attempts that goes to the siblings
}

// Name returns the endpoint's name.
func (s *sibling) Name() string { return s.name }

type outcomes struct {
	ok, slowOK, failed float64
	fastFailed         float64 // failures that did not take long
}

func (o *outcomes) ended() float64 { return o.ok + o.failed }

func (o *outcomes) failureRatio() float64 { return o.failed / max(o.ended(), 1) }

func (o *outcomes) slowRatio() float64 { return o.slowOK / max(o.ok, 1) }

// Step processes one tick, and forgets endpoints that are not listed. It returns the length of the
// tick in seconds. If no time has passed, it returns 0 and changes nothing.
func (d *Detector) Step(now time.Duration, endpoints []Endpoint) (dt float64) {
	dt = (now - d.now).Seconds()
	if !d.ticked {
		dt = .25
	}
	if dt <= 0 {
		return 0
	}
	d.ticked = true
	d.now = now
	d.record(endpoints, dt)
	if d.siblings.Len() < 2 {
		for _, s := range d.siblings.All() { // it may have been ejected before the others went away
			s.admitted = 1
			s.redirected = 0
		}
		return dt
	}
	base, o := d.baseline(), d.poolState()
	for _, s := range d.siblings.All() {
		// Discount long polls: they are no pile-up, and an endpoint that has just started has none.
		s.inFlight = max(s.inFlight-max(s.usualInFlight-base.inFlight, 0), 0)
		if s.admitted == 1 {
			d.maybeEject(s, &base, &o)
		} else {
			d.evaluateProbes(s, &base)
		}
	}
	d.redistribute(dt)
	return dt
}

// Ejection returns the share of the endpoint's first attempts that should go to its siblings, and
// the reason.
func (d *Detector) Ejection(name string) (model.Ratio, inspect.Fault) {
	if s := d.siblings.Get(name); s != nil && s.redirected > 0 {
		return s.redirected, s.fault
	}
	return 0, inspect.FaultNone
}

// record adds the counts of a tick that took dt seconds.
func (d *Detector) record(endpoints []Endpoint, dt float64) {
	for _, s := range d.siblings.All() {
		s.seen = false
	}
	total := 0.
	for i := range endpoints {
		e := &endpoints[i]
		s := d.siblings.Get(e.Name)
		if s == nil {
			s = d.add(e)
		}
		s.seen = true
		total += e.FirstAttempts
	}
	d.dropUnseen()
	d.rate += (total/dt - d.rate) * (1 - math.Exp(-dt/ratePeriod.Seconds()))
	ejected := d.ejectedShare()
	for i := range endpoints {
		e := &endpoints[i]
		d.siblings.Get(e.Name).record(e, d.rate, dt)
	}
	d.updateShares(endpoints, dt, ejected)
	d.learnUsualLoad(endpoints, dt)
}

// add adds an endpoint, with the average share of the first attempts.
func (d *Detector) add(e *Endpoint) *sibling {
	n := float64(d.siblings.Len() + 1)
	for _, s := range d.siblings.All() {
		s.share *= (n - 1) / n
	}
	s := &sibling{name: e.Name, admitted: 1, share: 1 / n, usualInFlight: e.InFlight, since: d.now}
	d.siblings.Set(s)
	return s
}

// dropUnseen forgets the endpoints that are gone, and divides their share among the others.
func (d *Detector) dropUnseen() {
	had, left := d.siblings.Len(), 0.
	d.siblings.DropFunc(func(s *sibling) bool { return !s.seen })
	if d.siblings.Len() == had {
		return
	}
	for _, s := range d.siblings.All() {
		left += s.share
	}
	for _, s := range d.siblings.All() {
		s.share /= max(left, .001)
	}
}

// record adds the endpoint's counts of one tick. rate is that of first attempts at all siblings.
func (s *sibling) record(e *Endpoint, rate, dt float64) {
	if s.admitted == 1 {
		window := min(max(windowOutcomes/(s.share*rate+.001), minWindow.Seconds()), maxWindow.Seconds())
		keep := math.Exp(-dt / window)
		s.recent.ok *= keep
		s.recent.failed *= keep
		s.recent.slowOK *= keep
		s.load.recent.add(e, dt, keep)
		s.usualInFlight += (e.InFlight - s.usualInFlight) * (1 - math.Exp(-dt/inFlightPeriod.Seconds()))
	}
	s.last[0], s.last[1] = s.last[1], outcomes{e.OK, e.SlowOK, e.Failed, e.Failed - e.SlowFailed}
	s.recent.ok += e.OK
	s.recent.failed += e.Failed
	s.recent.slowOK += e.SlowOK
	s.failureStreak += e.Failed
	if e.OK > 0 {
		s.failureStreak = 0
	}
	s.inFlight = e.InFlight
	s.capacity = e.Capacity
	s.throttled = e.Throttled
	s.highLatency = e.HighLatency
	s.nearTimeout = e.NearTimeout
}

// updateShares updates each endpoint's share of the first attempts. Ejected endpoints keep theirs,
// and the others divide the rest.
func (d *Detector) updateShares(endpoints []Endpoint, dt, ejected float64) {
	total := 0.
	for i := range endpoints {
		if s := d.siblings.Get(endpoints[i].Name); s.admitted == 1 {
			total += endpoints[i].FirstAttempts
		}
	}
	if total == 0 {
		return
	}
	weight := (1 - math.Exp(-dt/sharePeriod.Seconds())) * min(total/(d.rate*dt+.001), 1)
	for i := range endpoints {
		if s := d.siblings.Get(endpoints[i].Name); s.admitted == 1 {
			s.share += (endpoints[i].FirstAttempts/total*(1-ejected) - s.share) * weight
		}
	}
}

// HasAny reports whether any of the endpoints was listed in the last Step.
func (d *Detector) HasAny(endpoints []Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(e Endpoint) bool { return d.siblings.Get(e.Name) != nil })
}

// ejectedShare returns the share of all first attempts that belongs to ejected endpoints.
func (d *Detector) ejectedShare() (sum float64) {
	for _, s := range d.siblings.All() {
		if s.admitted < 1 {
			sum += s.share
		}
	}
	return min(sum, 1)
}

// lastTwoTicks returns the outcomes of the last two ticks.
func (s *sibling) lastTwoTicks() outcomes {
	a, b := &s.last[0], &s.last[1]
	return outcomes{a.ok + b.ok, a.slowOK + b.slowOK, a.failed + b.failed, a.fastFailed + b.fastFailed}
}
