package member

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// programState is an aggregator's state for the replicas of one program that call a service.
// Aggregators decide for each program from its own replicas' reports, because other programs have
// other timeouts, other requests and their own bugs. Two programs that call one endpoint behave
// like flows that share a link: each discovers the capacity that is left for it.
type programState struct {
	program   string
	endpoints container.SortedTable[*endpointState]
	callers   container.SortedTable[*caller]
	callOrder []*caller           // the same callers, in the order of their first report
	tiers     []*outlier.Detector // sets of siblings, with their ejections; see detectOutliers
	history   callerHistory

	policy  uint32 // the majority's policy hash; 0 if no replica has reported one
	drifted uint16 // replicas with another policy
	recount bool   // policy and drifted may be out of date

	peersRefreshedAt time.Duration // when the peer aggregators last got a refresh
}

// find returns the position of a program in s.programs.
func (s *service) find(program string) (at int, found bool) {
	return slices.BinarySearchFunc(s.programs, program, func(c *programState, program string) int { return cmp.Compare(c.program, program) })
}

// programFor returns a program's state, and creates it if necessary.
func (s *service) programFor(program string) *programState {
	at, found := s.find(program)
	if !found {
		s.programs = slices.Insert(s.programs, at, &programState{program: program})
	}
	return s.programs[at]
}

// aggregatedCount returns the number of endpoints that this member aggregates, summed over all
// programs.
func (s *service) aggregatedCount() (n int) {
	for _, c := range s.programs {
		n += c.endpoints.Len()
	}
	return n
}

// aggregates reports whether this member aggregates an endpoint for any program.
func (s *service) aggregates(endpoint string) bool {
	return slices.ContainsFunc(s.programs, func(c *programState) bool { return c.endpoints.Get(endpoint) != nil })
}

// follows reports whether a verdict applies to this member. A member that does not call the service
// accepts the verdicts for all programs.
func (n *Member) follows(s *service, row *wire.VerdictRow) bool {
	return !s.used || row.Concerns(n.roster.Program(n.self))
}

// retire forgets the endpoints that no member reports about any more.
func (s *programState) retire(now time.Duration) {
	// Iterate backwards, so that a removal does not shift the remaining elements.
	for _, d := range slices.Backward(s.endpoints.All()) {
		if d.agg.Idle(now) {
			s.forget(d)
		}
	}
}

// release forgets callers that are gone.
func (s *programState) release(now time.Duration, r *Roster) {
	s.callOrder = slices.DeleteFunc(s.callOrder, func(c *caller) bool {
		gone := !r.Has(c.member) || now-c.reportedAt > 30*time.Second
		if gone {
			s.callers.Drop(c.member)
			s.recount = true
		}
		return gone
	})
}

// forget drops the aggregator state for an endpoint.
func (s *programState) forget(d *endpointState) {
	s.endpoints.Drop(d.endpoint)
	for _, c := range s.callers.All() {
		if at, ok := c.find(d); ok {
			c.endpoints = slices.Delete(c.endpoints, at, at+1)
		}
	}
}
