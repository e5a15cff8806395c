package report

import (
	"maps"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Sums has the totals of several members.
type Sums struct {
	Callers inspect.CallCounts    // calls by their final outcome, as far as the records have that
	Calls   inspect.IncidentCalls // attempts of all members
	Shadow  inspect.IncidentCalls // of Calls, those of members in shadow mode
	Would   inspect.ShadowCalls

	members, shadowMembers map[string]bool
	clustered              bool // at least one member was in a cluster
}

// record adds the attempts that one member has recorded.
func (s *Sums) record(r *gossip.Incident) {
	one := Sums{Calls: r.Calls, Would: r.Would, members: map[string]bool{r.Member: true}, clustered: !r.Alone}
	if r.Shadow {
		one.Shadow = r.Calls
		one.shadowMembers = one.members
	}
	s.add(&one)
}

// add adds other sums.
func (s *Sums) add(o *Sums) {
	if s.members == nil {
		s.members = map[string]bool{}
		s.shadowMembers = map[string]bool{}
	}
	maps.Copy(s.members, o.members)
	maps.Copy(s.shadowMembers, o.shadowMembers)
	s.Callers.Add(o.Callers)
	incident.AddCalls(&s.Calls, &o.Calls)
	incident.AddCalls(&s.Shadow, &o.Shadow)
	incident.AddWould(&s.Would, &o.Would)
	s.clustered = s.clustered || o.clustered
}

// Members returns the number of members whose calls are counted.
func (s *Sums) Members() int { return len(s.members) }

// InShadowMode reports whether one of the members was in shadow mode.
func (s *Sums) InShadowMode() bool { return len(s.shadowMembers) > 0 }

// notMade returns the number of first attempts that were rejected or would have been.
func (s *Sums) notMade() uint64 { return s.Calls.Refused + all(s.Would.Refuse) }

func all(s inspect.Spared) uint64 { return s.OK + s.Failed }
