package member

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// The names of services and endpoints come from other members, and one member could make up any
// number of them. Three rules keep made-up names from crowding out real ones. Names that this
// member uses have room of their own. A name that two members have mentioned lately never makes
// room for one that only one member has. Among names that rest on one member each, the member
// with the most of them loses one when another needs room.

// spokenFor is how long a mention of a name counts.
const spokenFor = time.Minute

// yields picks the name that makes room for a new one from member by. It picks a name that
// nobody has mentioned lately. If there is none, it finds the member with the most names that
// only it mentions, and picks the one mentioned longest ago. It picks nothing if by would then
// have as many such names as that member.
func yields[N any](now time.Duration, by string, names []N, heard func(name N) *quorum.Voices) (victim N, ok bool) {
	count := map[string]int{}
	most := by
	for _, name := range names {
		switch v := heard(name); v.Since(now - spokenFor) {
		case 0:
			return name, true
		case 1:
			if count[v.Last]++; count[v.Last] > count[most] {
				most = v.Last
			}
		}
	}
	if count[most] <= count[by]+1 {
		return victim, false
	}
	var since time.Duration
	for _, name := range names {
		if v := heard(name); v.Since(now-spokenFor) == 1 && v.Last == most && (!ok || v.At < since) {
			victim, since, ok = name, v.At, true
		}
	}
	return victim, ok
}

// known returns the state of a service that member by mentions, and creates it if there is
// room. It returns nil unless the member called steward is a steward of the service.
func (n *Member) known(now time.Duration, name, by, steward string, otherwise Drop) *service {
	s := n.services.Get(name)
	if s == nil {
		if !slices.Contains(n.roster.Top(name), steward) {
			n.stats.Drop(otherwise)
			return nil
		}
		if n.services.Len()-n.used >= MaxKnown-MaxUsed || n.sole[by] >= MaxUsed {
			n.stats.Drop(DropFull)
			return nil
		}
		s = n.add(name)
		n.sole[by]++
	} else if !slices.Contains(s.stewards, steward) {
		n.stats.Drop(otherwise)
		return nil
	}
	s.voices.Hear(now, by)
	return s
}

func (n *Member) add(name string) *service {
	s := &service{name: name}
	n.appoint(s)
	n.services.Set(s)
	return s
}

// expire forgets services that nobody has mentioned for a while, so that names seen once do not
// fill the table. It also counts how many of the remaining names rest on each member alone.
func (n *Member) expire(now time.Duration) {
	clear(n.sole)
	n.services.DropFunc(func(s *service) bool {
		if s.used {
			return false
		}
		heard := s.voices.Since(now - spokenFor)
		if heard == 1 {
			n.sole[s.voices.Last]++
		}
		return heard == 0
	})
}

// ownView returns the view of an endpoint that this member uses. There is always room, because
// a process has at most model.MaxEndpoints of them.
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

// heardRoom returns for how many more endpoints of a service there is room that this member does not use. It keeps those
// for which it is a steward, and model.MaxEndpoints for other stewards.
func (s *service) heardRoom() int {
	return max(s.judged(), model.MaxEndpoints) + model.MaxEndpoints - (s.views.Len() - int(s.own))
}

// heardView returns the view of an endpoint that a steward mentions, and creates it if there is
// room.
func (n *Member) heardView(now time.Duration, s *service, endpoint, steward string) *view {
	v := s.views.Get(endpoint)
	if v == nil {
		if s.heardRoom() <= 0 && !n.makeRoom(now, s, steward, s.judges(endpoint)) {
			n.stats.Drop(DropFull)
			return nil
		}
		v = s.addView(endpoint)
	}
	v.voices.Hear(now, steward)
	return v
}

// makeRoom forgets an endpoint that this member neither uses nor is a steward for. With need
// set it forgets any such endpoint if no other rule finds one; there are at least
// model.MaxEndpoints of them.
func (n *Member) makeRoom(now time.Duration, s *service, by string, need bool) bool {
	others := slices.DeleteFunc(slices.Clone(s.views.All()), func(v *view) bool { return v.own || s.judges(v.endpoint) })
	victim, ok := yields(now, by, others, func(v *view) *quorum.Voices { return &v.voices })
	if !ok && need && len(others) > 0 {
		victim, ok = slices.MinFunc(others, func(a, b *view) int { return cmp.Compare(a.voices.At, b.voices.At) }), true
	}
	if ok {
		n.forgetView(s, victim)
	}
	return ok
}

func (s *service) addView(endpoint string) *view {
	v := &view{endpoint: endpoint, advice: usual}
	s.views.Set(v)
	return v
}

// forgetView drops the view of an endpoint and withdraws the advice.
func (n *Member) forgetView(s *service, v *view) {
	s.views.Drop(v.endpoint)
	if s.used && v.advice.InForce() {
		n.out.Advice = append(n.out.Advice, Advice{s.name, v.endpoint, usual})
	}
}
