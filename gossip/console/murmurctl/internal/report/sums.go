package report

import (
	"maps"
	"math"
	"strings"
	"time"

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

	rejecters       rejecters
	clustered       bool   // at least one member was in a cluster
	wouldHaveFailed uint64 // how many of Would.Miss.Sent would have failed, at the endpoint's failure rate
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
	RejectedWhileDown uint64 // rejected calls that would have failed, since no attempt succeeded at the time
	members           map[string]bool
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
	side.RejectedWhileDown += rejectedWhileDown(r)
	s.clustered = s.clustered || !r.Alone
	if r.Override != "" && !r.Shadow { // a replica in shadow mode ignores overrides
		s.Overridden += clampedSub(r.Calls.Refused, r.Calls.ByBreaker)
	}
	s.rejecters |= rejectersOf(r)
	incident.AddWould(&s.Would, &r.Would)
	if r.Calls.Attempts > 0 {
		s.wouldHaveFailed += uint64(math.Round(float64(r.Would.Miss.Sent) * min(float64(r.Calls.Failed)/float64(r.Calls.Attempts), 1)))
	} else {
		s.wouldHaveFailed += r.Would.Miss.Sent
	}
}

// add adds other sums.
func (s *Sums) add(o *Sums) {
	s.Enforcing.add(&o.Enforcing.IncidentCalls, o.Enforcing.members)
	s.Shadow.add(&o.Shadow.IncidentCalls, o.Shadow.members)
	s.Enforcing.RejectedWhileDown += o.Enforcing.RejectedWhileDown
	s.Shadow.RejectedWhileDown += o.Shadow.RejectedWhileDown
	incident.AddWould(&s.Would, &o.Would)
	s.Overridden += o.Overridden
	s.Callers.Add(o.Callers)
	s.rejecters |= o.rejecters
	s.wouldHaveFailed += o.wouldHaveFailed
	s.clustered = s.clustered || o.clustered
}

// rejectedWhileDown returns the number of calls that a member rejected while all its attempts
// failed. It returns 0 for a record without a time series.
func rejectedWhileDown(r *gossip.Incident) uint64 {
	var (
		n    float64
		down bool
		from time.Duration
	)
	for _, p := range r.Course {
		if p.Attempts > 0 {
			down = p.Failed >= p.Attempts
		}
		if down {
			n += p.Refused * (p.At - from).Seconds()
		}
		from = p.At
	}
	return min(uint64(n), r.Calls.Refused)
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

// Wanted returns how many calls there were.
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

// Lost returns the number of successful calls that might have failed if the members in shadow mode
// had enforced the cluster's decisions. The cluster would have rejected these calls, or sent them
// to a failing endpoint.
func (s *Sums) Lost() uint64 {
	w := &s.Would
	return clampedSub(w.Refuse.OK, clampedSub(w.Divert, w.Refuse.Failed)) + w.Miss.Lost + s.wouldHaveFailed
}

func (s *Sums) attempts() uint64 { return s.Enforcing.Attempts + s.Shadow.Attempts }
func (s *Sums) ok() uint64       { return clampedSub(s.attempts(), s.Enforcing.Failed+s.Shadow.Failed) }

func all(s inspect.Spared) uint64 { return s.OK + s.Failed }

// clampedSub returns a-b, or 0 if inconsistent records make b larger than a.
func clampedSub(a, b uint64) uint64 { return a - min(a, b) }
