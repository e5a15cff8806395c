package report

import (
	"maps"
	"strings"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Sums has the call totals of several members.
type Sums struct {
	Enforcing  GroupSums // members that enforced the cluster's decisions
	Shadow     GroupSums // members in shadow mode, which only recorded the cluster's decisions
	Would      inspect.ShadowCalls
	Overridden uint64 // calls rejected in incidents with an override, whether by it or by the cluster

	// Callers counts calls by their final outcome, as far as the records have that.
	Callers inspect.CallCounts

	rejecters rejecters
	clustered bool // at least one member was in a cluster
}

// Who names the authority that restricts endpoints, apart from local breakers.
func (s *Sums) Who() string {
	if s.clustered {
		return "the cluster"
	}
	return s.themselves()
}

func (s *Sums) themselves() string {
	if s.Members() == 1 {
		return "the replica itself"
	}
	return "the replicas themselves"
}

// rejecters is a set of the authorities that have rejected first attempts.
type rejecters uint8

const (
	byReplica rejecters = 1 << iota
	byCluster
	byOverride
)

// rejectersOf returns who rejected the first attempts in a record, apart from the local breaker.
func rejectersOf(r *gossip.Incident) rejecters {
	if r.Shadow || r.Calls.Refused <= r.Calls.ByBreaker {
		return 0
	}
	decider := r.DecidedBy
	if r.Summary == "" && !r.Alone { // earlier releases did not record who decided
		decider = inspect.SourceCluster
	}
	switch {
	case decider == inspect.SourceOperator:
		return byOverride
	case decider == inspect.SourceLocal && r.Override != "":
		return byReplica | byOverride
	case decider == inspect.SourceLocal:
		return byReplica
	case r.Override != "":
		return byCluster | byOverride
	}
	return byCluster
}

// Refuser says who rejected the first attempts of members that were not in shadow mode.
func (s *Sums) Refuser() string {
	var names []string
	if s.rejecters&byCluster != 0 {
		names = append(names, "the cluster")
	}
	if s.rejecters&byReplica != 0 {
		names = append(names, s.themselves())
	}
	if s.rejecters&byOverride != 0 {
		names = append(names, "an override")
	}
	if len(names) == 0 {
		return s.Who()
	}
	return strings.Join(names, " or ")
}

// GroupSums has the call totals of the members in one mode: enforcing or shadow.
type GroupSums struct {
	inspect.IncidentCalls
	members map[string]bool
}

// Members returns the number of members in the group.
func (s *GroupSums) Members() int { return len(s.members) }

func (s *GroupSums) add(c *inspect.IncidentCalls, members map[string]bool) {
	if s.members == nil {
		s.members = map[string]bool{}
	}
	maps.Copy(s.members, members)
	incident.AddCalls(&s.IncidentCalls, c)
}

// record adds what one member has recorded.
func (s *Sums) record(r *gossip.Incident) {
	side := &s.Enforcing
	if r.Shadow {
		side = &s.Shadow
	}
	side.add(&r.Calls, map[string]bool{r.Member: true})
	s.clustered = s.clustered || !r.Alone
	if r.Override != "" && !r.Shadow { // a replica in shadow mode ignores overrides
		s.Overridden += clampedSub(r.Calls.Refused, r.Calls.ByBreaker)
	}
	s.rejecters |= rejectersOf(r)
	incident.AddWould(&s.Would, &r.Would)
}

// add adds other sums.
func (s *Sums) add(o *Sums) {
	s.Enforcing.add(&o.Enforcing.IncidentCalls, o.Enforcing.members)
	s.Shadow.add(&o.Shadow.IncidentCalls, o.Shadow.members)
	incident.AddWould(&s.Would, &o.Would)
	s.Overridden += o.Overridden
	s.Callers.Add(o.Callers)
	s.rejecters |= o.rejecters
	s.clustered = s.clustered || o.clustered
}

// Members returns how many members have recorded anything.
func (s *Sums) Members() int {
	all := maps.Clone(s.Enforcing.members)
	if all == nil {
		return len(s.Shadow.members)
	}
	maps.Copy(all, s.Shadow.members)
	return len(all)
}

// Wanted returns the number of first attempts. A call has one at each endpoint that it tries.
func (s *Sums) Wanted() uint64 { return s.Enforcing.Wanted + s.Shadow.Wanted }

// Retries returns how many retries were sent.
func (s *Sums) Retries() uint64 { return s.Enforcing.Retries + s.Shadow.Retries }

// Refused returns the number of calls that enforcing members rejected, excluding rejections by
// local breakers.
func (s *Sums) Refused() uint64 { return clampedSub(s.Enforcing.Refused, s.Enforcing.ByBreaker) }

// NotSent returns the number of calls that were rejected for any reason.
func (s *Sums) NotSent() uint64 { return s.Enforcing.Refused + s.Shadow.Refused }

// NotMade returns the number of calls that were rejected or would have been, excluding rejections
// by local breakers.
func (s *Sums) NotMade() uint64 { return s.Refused() + all(s.Would.Refuse) }

func all(s inspect.Spared) uint64 { return s.OK + s.Failed }

// clampedSub returns a-b, or 0 if inconsistent records make b larger than a.
func clampedSub(a, b uint64) uint64 { return a - min(a, b) }
