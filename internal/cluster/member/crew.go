package member

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/rebalance"
	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// A crew is what a steward knows about the replicas of one program that call a service. Stewards decide for each
// program by what its own replicas report: others wait for other times, ask for other things and have bugs of their own.
// At an endpoint that two programs call they are to each other what flows are that share a link: each finds out what
// is left for it.
//
// Members of the first two releases do not tell their program. What they report counts for every crew, since they may be replicas
// of any, and they have a crew of their own.
type crew struct {
	program   string
	duties    container.SortedTable[*duty]
	callers   container.SortedTable[*caller]
	callOrder []*caller         // the same, in the order in which they came
	tiers     []*rebalance.Tier // sets of siblings

	policy  uint32 // hash that most replicas have; 0 if none has told its own
	odd     uint16 // how many replicas have another one
	recount bool   // these may have changed

	toldFellows time.Duration // when the other stewards last got an update
}

// find returns the place of a program's crew.
func (s *service) find(program string) (at int, found bool) {
	return slices.BinarySearchFunc(s.crews, program, func(c *crew, program string) int { return cmp.Compare(c.program, program) })
}

// crew returns the crew of a program, and creates it if need be.
func (s *service) crew(program string) *crew {
	at, found := s.find(program)
	if !found {
		s.crews = slices.Insert(s.crews, at, &crew{program: program})
	}
	return s.crews[at]
}

// judged returns how many endpoints this member judges, for all crews together.
func (s *service) judged() (n int) {
	for _, c := range s.crews {
		n += c.duties.Len()
	}
	return n
}

// judges reports whether this member judges an endpoint.
func (s *service) judges(endpoint string) bool {
	return slices.ContainsFunc(s.crews, func(c *crew) bool { return c.duties.Get(endpoint) != nil })
}

// follows reports whether a verdict is for this member. One that does not call the service looks at all of them.
func (n *Member) follows(s *service, row *wire.VerdictRow) bool {
	return !s.used || row.Concerns(n.roster.Program(n.self))
}

// retire forgets the endpoints about which nobody reports any more.
func (s *crew) retire(now time.Duration) {
	for _, d := range slices.Backward(s.duties.All()) { // so that forgetting one moves none that is still to come
		if d.law.Idle(now) {
			s.forget(d)
		}
	}
}

// release forgets callers that are gone.
func (s *crew) release(now time.Duration, r *Roster) {
	s.callOrder = slices.DeleteFunc(s.callOrder, func(c *caller) bool {
		gone := !r.Has(c.member) || now-c.heard > 30*time.Second
		if gone {
			s.callers.Drop(c.member)
			s.recount = true
		}
		return gone
	})
}

// forget drops the steward's state for an endpoint.
func (s *crew) forget(d *duty) {
	s.duties.Drop(d.endpoint)
	for _, c := range s.callers.All() {
		if at, ok := c.find(d); ok {
			c.endpoints = slices.Delete(c.endpoints, at, at+1)
		}
	}
}
