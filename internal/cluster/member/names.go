package member

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Service and endpoint names come from other members, and one member could fabricate any number of
// them. Three rules keep fabricated names from crowding out real ones:
//   - Names that this member uses have reserved capacity.
//   - A name that two members have mentioned recently is never evicted for one that only one member
//     mentions.
//   - Among names that only one member mentions, the member with the most loses one when another
//     member needs the space.

// mentionExpiry is how long a mention of a name counts.
const mentionExpiry = time.Minute

// pickVictim picks the name to evict for a new one from member by. It prefers a name that no member
// has mentioned recently. Otherwise it finds the member with the most names that only it mentions,
// and picks the least recently mentioned of them. It picks nothing if by would then have as many
// such names as that member.
func pickVictim[N any](now time.Duration, by string, names []N, heard func(name N) *quorum.Witnesses) (victim N, ok bool) {
	count := map[string]int{}
	most := by
	for _, name := range names {
		switch v := heard(name); v.Since(now - mentionExpiry) {
		case 0:
			return name, true
		case 1:
			count[v.Last]++
			if count[v.Last] > count[most] {
				most = v.Last
			}
		}
	}
	if count[most] <= count[by]+1 {
		return victim, false
	}
	var since time.Duration
	for _, name := range names {
		v := heard(name)
		soleMention := v.Since(now-mentionExpiry) == 1 && v.Last == most
		if !soleMention {
			continue
		}
		if !ok || v.At < since {
			victim, ok = name, true
			since = v.At
		}
	}
	return victim, ok
}

// serviceFor returns the state of a service that member by mentions, and creates it if the limits
// allow. It returns nil, and counts a drop, unless aggregatorName is one of the service's
// aggregators.
func (n *Member) serviceFor(now time.Duration, name, by, aggregatorName string, otherwise Drop) *service {
	s := n.services.Get(name)
	if s == nil {
		if !slices.Contains(n.aggregatorsOf(serviceSubject, name), aggregatorName) {
			n.stats.Drop(otherwise)
			return nil
		}
		if n.services.Len()-n.used >= MaxKnown-MaxUsed || n.soleMentions[by] >= MaxUsed {
			n.stats.Drop(DropFull)
			return nil
		}
		s = n.add(name)
		delete(n.rankings, subject{serviceSubject, name}) // The service keeps its aggregators itself.
		n.soleMentions[by]++
	} else if !slices.Contains(s.aggregators, aggregatorName) {
		n.stats.Drop(otherwise)
		return nil
	}
	s.mentions.Record(now, by)
	return s
}

func (n *Member) add(name string) *service {
	s := &service{name: name}
	n.appoint(s)
	n.services.Set(s)
	return s
}

// expire forgets services that no member has mentioned for a while, so that names seen once do not
// fill the table. It also recounts the names that only one member mentions.
func (n *Member) expire(now time.Duration) {
	clear(n.soleMentions)
	n.services.DropFunc(func(s *service) bool {
		if s.used {
			return false
		}
		heard := s.mentions.Since(now - mentionExpiry)
		if heard == 1 {
			n.soleMentions[s.mentions.Last]++
		}
		return heard == 0
	})
}

// ownView returns the view of an endpoint that this member uses. Capacity for model.MaxEndpoints of
// them is reserved, which is the most that a process can have.
func (n *Member) ownView(s *service, endpoint string) *view {
	v := s.views.Get(endpoint)
	if v == nil {
		if s.own >= model.MaxEndpoints {
			n.stats.Drop(DropFull)
			return nil
		}
		v = s.addView(endpoint)
	}
	if !v.own {
		v.own = true
		s.own++
	}
	return v
}

// spareViews returns how many more views the service can hold for endpoints that this member does
// not use. The capacity covers the endpoints that it aggregates, plus model.MaxEndpoints for other
// aggregators.
func (s *service) spareViews() int {
	return max(s.aggregatedCount(), model.MaxEndpoints) + model.MaxEndpoints - (s.views.Len() - int(s.own))
}

// remoteView returns the view of an endpoint that an aggregator mentions, and creates it if the
// limits allow.
func (n *Member) remoteView(now time.Duration, s *service, endpoint, aggregatorName string) *view {
	v := s.views.Get(endpoint)
	if v == nil {
		if s.spareViews() <= 0 {
			evicted := n.evictView(now, s, aggregatorName, s.aggregates(endpoint))
			if !evicted {
				n.stats.Drop(DropFull)
				return nil
			}
		}
		v = s.addView(endpoint)
	}
	v.mentions.Record(now, aggregatorName)
	return v
}

// evictView forgets an endpoint that this member neither uses nor aggregates. If force is set and
// pickVictim finds none, it forgets the least recently mentioned one; there are at least
// model.MaxEndpoints candidates.
func (n *Member) evictView(now time.Duration, s *service, by string, force bool) bool {
	others := slices.DeleteFunc(slices.Clone(s.views.All()), func(v *view) bool { return v.own || s.aggregates(v.endpoint) })
	victim, ok := pickVictim(now, by, others, func(v *view) *quorum.Witnesses { return &v.mentions })
	if !ok && force && len(others) > 0 {
		victim = slices.MinFunc(others, func(a, b *view) int { return cmp.Compare(a.mentions.At, b.mentions.At) })
		ok = true
	}
	if ok {
		n.forgetView(s, victim)
	}
	return ok
}

func (s *service) addView(endpoint string) *view {
	v := &view{endpoint: endpoint, advice: defaultAdvice}
	s.views.Set(v)
	return v
}

// forgetView drops the view of an endpoint and withdraws the advice.
func (n *Member) forgetView(s *service, v *view) {
	s.views.Drop(v.endpoint)
	if s.used && v.advice.InForce() {
		n.out.Advice = append(n.out.Advice, Advice{s.name, v.endpoint, defaultAdvice})
	}
}
