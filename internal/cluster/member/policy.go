package member

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Each program may call a service with its own settings, but all its replicas should have the same.
// A difference between replicas is policy drift. Members report a hash of their settings.
// Aggregators count the hashes per program, and send each member the majority hash of its program.
// They send it only in direct responses and never in broadcasts, because members of the first two
// releases would apply it to all programs.

// countPolicies updates the majority policy and the number of replicas that differ from it. In a
// tie the smaller hash wins, so that aggregators with the same reports agree. Members that have
// reported no policy are left out.
func (s *programState) countPolicies() {
	if !s.recount {
		return
	}
	s.recount = false
	replicas := map[uint32]int{}
	told := 0
	for _, c := range s.callers.All() {
		if c.policy != 0 {
			replicas[c.policy]++
			told++
		}
	}
	var most uint32
	for policy, n := range replicas {
		if n > replicas[most] || n == replicas[most] && policy < most {
			most = policy
		}
	}
	s.policy = most
	s.drifted = uint16(min(told-replicas[most], math.MaxUint16))
}

// claim is an aggregator's statement about policy drift in this member's program.
type claim struct {
	origin wire.Origin
	asOf   time.Duration
	policy uint32
	drift  int32
}

// recordClaim stores another aggregator's claim if it is newer than the last one.
func (s *service) recordClaim(o wire.Origin, asOf time.Duration, row *wire.VerdictRow) {
	is := claim{o, asOf, row.Policy, int32(min(row.Drift, math.MaxInt32))}
	i := slices.IndexFunc(s.claims, func(c claim) bool { return c.origin.Member == o.Member })
	switch {
	case i < 0:
		s.claims = append(s.claims, is)
	case o.Newer(s.claims[i].origin):
		s.claims[i] = is
	}
}

// Drift is what a member knows about the policies of the replicas of one program for one service.
type Drift struct {
	Service string
	Program string   // "" for members that do not announce theirs
	Own     uint32   // this member's hash; 0 if it does not use the service, or runs another program
	Policy  uint32   // hash that most replicas have; 0 if there is no known difference
	Members int      // number of replicas that have another one
	Odd     []string // some of their names, if this member is an aggregator of the service
}

// IsOdd reports whether this member's policy differs from that of most replicas of its program.
func (d *Drift) IsOdd() bool { return d.Policy != 0 && d.Own != 0 && d.Own != d.Policy }

// maxOdd is the largest number of names in a Drift.
const maxOdd = 16

// Drifts returns the known policy drift of each service, sorted by name. For the member's own
// program and a service that it uses, that is what two aggregators agree on, or nothing if fewer
// than two have responded. An aggregator uses its own count for services that it does not use, and
// adds the other programs whose replicas differ.
func (n *Member) Drifts(now time.Duration) iter.Seq[Drift] {
	return func(yield func(Drift) bool) {
		own := n.roster.Program(n.self)
		for _, s := range n.services.All() {
			d, ok := s.drift(now, own)
			if ok && !yield(d) {
				return
			}
			for _, c := range s.programs {
				if c.program != own && c.drifted > 0 && !yield(c.drift(s.name)) {
					return
				}
			}
		}
	}
}

func (s *programState) drift(service string) Drift {
	d := Drift{Service: service, Program: s.program}
	if s.drifted == 0 {
		return d
	}
	d.Policy, d.Members = s.policy, int(s.drifted)
	for _, c := range s.callers.All() {
		if c.policy != 0 && c.policy != s.policy && len(d.Odd) < maxOdd {
			d.Odd = append(d.Odd, c.member)
		}
	}
	return d
}

// drift returns what the member knows about its own program.
func (s *service) drift(now time.Duration, program string) (d Drift, ok bool) {
	t := &programState{program: program}
	if i, ok := s.find(program); ok {
		t = s.programs[i]
	}
	d = t.drift(s.name)
	d.Own = s.policy
	if s.used {
		d.Policy, d.Members, ok = s.agreed(now, t)
	}
	if d.Policy == 0 || d.Policy != t.policy {
		d.Odd = nil
	}
	return d, ok || !s.used && s.isAggregator
}

// agreed returns what two aggregators confirm: the majority policy of this member's program, and
// the number of replicas with another. It returns false if fewer than two claims are fresh. own is
// this member's count, if it is an aggregator.
func (s *service) agreed(now time.Duration, own *programState) (policy uint32, members int, ok bool) {
	fresh := make([]claim, 0, quorum.Aggregators)
	for _, c := range s.claims {
		if now-c.asOf < validClosed {
			fresh = append(fresh, c)
		}
	}
	if len(s.programs) > 0 {
		fresh = append(fresh, claim{policy: own.policy, drift: int32(own.drifted)})
	}
	for _, c := range fresh {
		var drift quorum.Largest[int32]
		for _, other := range fresh {
			if c.policy != 0 && other.policy == c.policy {
				drift.Add(other.drift)
			}
		}
		if drift.Second > 0 {
			return c.policy, int(drift.Second), true
		}
	}
	return 0, 0, len(fresh) > 1
}
