package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// ticks is a number of ticks.
type ticks int32

// usage is how this member uses an endpoint, and what it has reported of that.
type usage struct {
	sampled      uint64 // the last tick with a sample of it
	lastTotals   model.Totals
	calls        float64       // first attempts a second, over about knowsOver
	timeout      time.Duration // the shortest one lately of this member's attempts
	timeoutAt    time.Duration
	trafficSince time.Duration
	turn         *turn // nil unless endpoints take turns
	silent       ticks // without traffic
	untold       ticks // until the endpoint is reported even without traffic

	target      uint16 // of facts.Place
	own         bool   // this member uses the endpoint
	knows       bool   // it makes enough calls to know by itself how many may be under way
	seenTraffic bool
	news        bool // the totals have changed since they were reported
}

// turn is what amiss keeps of the last tick.
type turn struct {
	calm                    ticks // without anything amiss
	failed, denied, waiting uint64
}

// A member that makes at least so many calls a second to an endpoint knows sooner and better than the cluster how many of
// them may be under way. It ceases to if it makes clearly fewer.
const (
	knowsFrom  = 2.5
	knowsUntil = 2.
	knowsOver  = 5. // seconds over which they are counted
)

// count takes in a tick with so many first attempts.
func (v *view) count(wanted uint64) {
	v.calls += (float64(wanted)/aggregator.Tick.Seconds() - v.calls) * aggregator.Tick.Seconds() / knowsOver
	v.knows = v.calls >= knowsFrom || v.knows && v.calls > knowsUntil
}

// silentTicks is the number of ticks without traffic that are still reported, so that stewards
// hear the last outcomes and see that no more follow.
const silentTicks = ticks(2 * time.Second / aggregator.Tick)

// report sends this member's counters to the stewards of every service in use, and what it has to say about quotas.
func (n *Member) report(now time.Duration, samples []Samples, health uint8, quotas []wire.QuotaRow) {
	for _, u := range samples {
		s := n.use(u.Service)
		if s == nil {
			continue
		}
		s.policy = u.Policy
		policy := u.Policy
		for i, picked := range n.worthTelling(now, s, u.Endpoints) {
			if !picked {
				continue
			}
			e := &u.Endpoints[i]
			row := wire.ReportRow{Service: s.name, Health: health, L0: s.views.Get(e.Endpoint).plain.speed.Usually, Policy: policy, Sample: *e}
			n.mailRow(now, s, &row)
			policy = 0 // the same for all rows, so one carries it and saves five bytes in the others
		}
	}
	n.post(now, quotas)
}

// idleTicks is how often a member reports an endpoint that it does not call but may divert
// calls to, while it calls other endpoints of the service. Stewards must know which members are
// at home elsewhere before anything fails.
const idleTicks = ticks(10 * time.Second / aggregator.Tick)

// A member reports endpoints with traffic every tick. If a service has more than fewEndpoints, it reports
// those where nothing is amiss in turn, inTurn of them each tick. Otherwise gossip would grow with the
// number of pods, although each gets fewer calls.
const (
	fewEndpoints = 10
	inTurn       = 4
)

// timeoutFor is how long the shortest timeout of a member's attempts counts.
const timeoutFor = 10 * time.Second

// worthTelling picks the samples to report: those with traffic and, from time to time, those of
// endpoints to which calls may be diverted. The result has an element for each sample, and is valid until the next call.
func (n *Member) worthTelling(now time.Duration, s *service, samples []model.Sample) []bool {
	n.picked = append(n.picked[:0], make([]bool, len(samples))...)
	told, active := n.picked, false
	turns := uint64(1)
	if len(samples) > fewEndpoints {
		turns = uint64(len(samples)+inTurn-1) / inTurn
	}
	for i := range samples {
		e := &samples[i]
		if v := n.ownView(s, e.Endpoint); v != nil {
			v.target = e.Place.Target
			if v.timeout == 0 || e.Timeout <= v.timeout || now-v.timeoutAt > timeoutFor { // it may be what a deadline left, which varies
				v.timeout, v.timeoutAt = e.Timeout, now
			}
			wanted := e.Totals.Demand - min(v.lastTotals.Demand, e.Totals.Demand)
			v.count(wanted)
			v.knows = v.knows || e.Implicit // nothing there could apply phi
			s.wanted += wanted
			told[i] = v.traffic(now, e)
			if turns > 1 {
				turn := (n.ticks+uint64(i))%turns == 0
				told[i] = v.amiss(e) && told[i] || turn && (told[i] || v.news)
			}
			v.news = v.news && !told[i]
			active = active || v.seenTraffic && v.silent <= silentTicks
		}
	}
	if s.idle++; active {
		s.idle = 0
	}
	for i := range samples {
		v := s.views.Get(samples[i].Endpoint)
		if v == nil {
			continue
		}
		avoided := v.advice.Avoid > 0 && s.idle <= askedTicks
		if avoided {
			v.untold = min(v.untold, avoidedTicks)
		}
		if told[i] || v.untold <= 0 && (avoided || active && samples[i].Place.Away) {
			told[i], v.untold = true, idleTicks
		}
		v.untold--
	}
	return told
}

// use returns the state of a service that this member uses. Room for MaxUsed of them is
// reserved, whatever names other members mention.
func (n *Member) use(name string) *service {
	s := n.services.Get(name)
	if s != nil && s.used {
		return s
	}
	if n.used >= MaxUsed {
		n.stats.Drop(DropFull)
		return nil
	}
	if s == nil {
		s = n.add(name)
	}
	n.used++
	s.used = true
	return s
}

// release forgets, for services and endpoints that this member has stopped using, what it knew
// as their user. If it uses one again, the counters start anew. What the member knows as a
// steward stays if there is room.
func (n *Member) release(samples []Samples) {
	n.ticks++
	still := 0
	for i := range samples {
		if s := n.services.Get(samples[i].Service); s != nil && s.used && s.sampled != n.ticks {
			s.sampled = n.ticks
			still++
			n.releaseEndpoints(s, samples[i].Endpoints)
		}
	}
	if still == n.used {
		return
	}
	known := n.services.Len()
	n.services.DropFunc(func(s *service) bool {
		if !s.used || s.sampled == n.ticks {
			return false
		}
		n.used--
		s.used, s.own, s.policy, s.wanted = false, 0, 0, 0
		for _, v := range s.views.All() {
			v.release()
		}
		full := known-n.used > MaxKnown-MaxUsed
		if full {
			known--
		}
		return full
	})
}

func (n *Member) releaseEndpoints(s *service, samples []model.Sample) {
	still := int32(0)
	for i := range samples {
		if v := s.views.Get(samples[i].Endpoint); v != nil && v.own && v.sampled != n.ticks {
			v.sampled = n.ticks
			still++
		}
	}
	if still == s.own {
		return
	}
	for _, v := range slices.Clone(s.views.All()) {
		if v.own && v.sampled != n.ticks {
			v.release()
			if s.own--; s.heardRoom() < 0 {
				n.forgetView(s, v)
			}
		}
	}
}

func (v *view) release() {
	*v = view{endpoint: v.endpoint, held: v.held, voices: v.voices, advice: usual}
}

// amiss reports whether the sample must be reported without waiting for its turn: attempts have failed
// or pile up, or something is in force at the endpoint. That goes on for a while, so that stewards also
// hear how it gets better.
func (v *view) amiss(e *model.Sample) bool {
	if v.turn == nil {
		v.turn = new(turn)
	}
	t, failed := v.turn, e.Totals.FailSlow+e.Totals.FailFast
	news := failed != t.failed || e.Flow.Denied != t.denied || e.Pushback.Left > 0 || !v.seenTraffic
	moves := e.Flow.Waiting != t.waiting // stewards go by the last number that they have heard
	t.failed, t.denied, t.waiting = failed, e.Flow.Denied, e.Flow.Waiting
	if t.calm++; news || v.advice.InForce() || v.advice.Avoid > 0 {
		t.calm = 0
	}
	return moves || t.calm <= silentTicks
}

// A member without calls still reports while its endpoint is restricted, once a second for a
// minute, to get the stewards' answers. Its next call may come at any time. Without answers it
// would keep the last restriction for ten seconds and then relax it. While the shared circuit breaker
// is open, it asks for as long as the outage lasts.
const (
	askTicks   = ticks(time.Second / aggregator.Tick)
	askedTicks = ticks(time.Minute / aggregator.Tick) // ticks without traffic
)

// A member also reports an endpoint that its next first attempt should avoid, although it does not call it:
// stewards answer about the endpoints that a member reports, and what it has heard by gossip counts for a few
// seconds only. It does so for a minute after its last call to any endpoint of the service.
const avoidedTicks = ticks(4 * time.Second / aggregator.Tick)

// traffic reports whether the sample must be reported: there was traffic lately, or this member
// needs an answer from the stewards.
func (v *view) traffic(now time.Duration, e *model.Sample) bool {
	if e.Totals == v.lastTotals {
		v.silent++
		return v.seenTraffic && v.silent <= silentTicks ||
			v.advice.InForce() && (v.silent <= askedTicks || v.advice.Outage.Down()) && v.silent%askTicks == 0
	}
	if !v.seenTraffic || v.silent > presentTicks {
		v.trafficSince = now
	}
	v.lastTotals, v.silent, v.seenTraffic, v.news = e.Totals, 0, true, true
	return true
}

// presentTicks is how long after its last traffic a member still counts as a reporter: 5 s
// after its last report.
const presentTicks = silentTicks + ticks(5*time.Second/aggregator.Tick)

// reporting reports whether this member's reports influence the stewards, and have done so for
// at least a second.
func (v *view) reporting(now time.Duration) bool {
	return v.seenTraffic && v.silent <= presentTicks && now-v.trafficSince >= time.Second
}
