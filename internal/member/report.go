package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/law"
	"github.com/murmuration-go/murmuration/internal/wire"
)

// silentTicks is the number of ticks without traffic that are still reported, so that stewards
// hear the last outcomes and see that no more follow.
const silentTicks = int(2 * time.Second / law.Tick)

// report sends this member's counters to the stewards of every service in use, and what it has to say about quotas.
func (n *Member) report(now time.Duration, samples []Samples, health uint8, quotas []wire.QuotaRow) {
	m := n.mail.begin(health)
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
			m.add(s, s.views.Get(e.Endpoint), e, policy)
			policy = 0 // the same for all rows, so one carries it and saves five bytes in the others
		}
	}
	n.addQuotas(m, quotas)
	n.post(now, m)
}

// idleTicks is how often a member reports an endpoint that it does not call but may divert
// calls to, while it calls other endpoints of the service. Stewards must know which members are
// at home elsewhere before anything fails.
const idleTicks = int(10 * time.Second / law.Tick)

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
func (n *Member) worthTelling(now time.Duration, s *service, samples []facts.Sample) []bool {
	n.picked = append(n.picked[:0], make([]bool, len(samples))...)
	told, active := n.picked, false
	turns := uint64(1)
	if len(samples) > fewEndpoints {
		turns = uint64(len(samples)+inTurn-1) / inTurn
	}
	for i := range samples {
		e := &samples[i]
		if v := n.ownView(s, e.Endpoint); v != nil {
			v.place = e.Place
			if v.timeout == 0 || e.Timeout <= v.timeout || now-v.timeoutAt > timeoutFor { // it may be what a deadline left, which varies
				v.timeout, v.timeoutAt = e.Timeout, now
			}
			v.count(e.Totals.Demand - min(v.lastTotals.Demand, e.Totals.Demand))
			told[i] = v.traffic(now, e)
			if turns > 1 {
				turn := (n.ticks+uint64(i))%turns == 0
				told[i] = v.amiss(e) && told[i] || turn && (told[i] || e.Totals != v.told)
			}
			if told[i] {
				v.told = e.Totals
			}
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
		if told[i] || v.untold <= 0 && (avoided || active && v.place.Away) {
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
		s.used, s.own, s.policy = false, 0, 0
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

func (n *Member) releaseEndpoints(s *service, samples []facts.Sample) {
	still := 0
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
			if s.own--; s.views.Len()-s.own > s.maxHeard() {
				n.forgetView(s, v.endpoint)
			}
		}
	}
}

func (v *view) release() {
	is := newView(v.endpoint)
	is.held, is.voices = v.held, v.voices
	*v = *is
}

// amiss reports whether the sample must be reported without waiting for its turn: attempts have failed
// or pile up, or something is in force at the endpoint. That goes on for a while, so that stewards also
// hear how it gets better.
func (v *view) amiss(e *facts.Sample) bool {
	failed := e.Totals.FailSlow + e.Totals.FailFast
	news := failed != v.failed || e.Flow.Denied != v.denied || e.Pushback.Left > 0 || !v.seenTraffic
	moves := e.Flow.Waiting != v.waiting // stewards go by the last number that they have heard
	v.failed, v.denied, v.waiting = failed, e.Flow.Denied, e.Flow.Waiting
	if v.calm++; news || v.advice.InForce() || v.advice.Avoid > 0 {
		v.calm = 0
	}
	return moves || v.calm <= silentTicks
}

// A member without calls still reports while its endpoint is restricted, once a second for a
// minute, to get the stewards' answers. Its next call may come at any time. Without answers it
// would keep the last restriction for ten seconds and then relax it.
const (
	askTicks   = int(time.Second / law.Tick)
	askedTicks = int(time.Minute / law.Tick) // ticks without traffic
)

// A member also reports an endpoint that its next first attempt should avoid, although it does not call it:
// stewards answer about the endpoints that a member reports, and what it has heard by gossip counts for a few
// seconds only. It does so for a minute after its last call to any endpoint of the service.
const avoidedTicks = int(4 * time.Second / law.Tick)

// traffic reports whether the sample must be reported: there was traffic lately, or this member
// needs an answer from the stewards.
func (v *view) traffic(now time.Duration, e *facts.Sample) bool {
	if e.Totals == v.lastTotals {
		v.silent++
		return v.seenTraffic && v.silent <= silentTicks ||
			v.advice.InForce() && v.silent <= askedTicks && v.silent%askTicks == 0
	}
	if !v.seenTraffic || v.silent > presentTicks {
		v.trafficSince = now
	}
	v.lastTotals, v.silent, v.seenTraffic = e.Totals, 0, true
	return true
}

// presentTicks is how long after its last traffic a member still counts as a reporter: 5 s
// after its last report.
const presentTicks = silentTicks + int(5*time.Second/law.Tick)

// reporting reports whether this member's reports influence the stewards, and have done so for
// at least a second.
func (v *view) reporting(now time.Duration) bool {
	return v.seenTraffic && v.silent <= presentTicks && now-v.trafficSince >= time.Second
}
