package report

import (
	"maps"
	"math"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Sums are what became of the calls of several members.
type Sums struct {
	Followed Side // by members that did as the cluster decided
	Watched  Side // by members in shadow mode, which only heard what the cluster would have them do
	Would    gossip.IncidentWould
	Ordered  uint64 // calls that were refused in incidents in which an operator gave an order, whether by that or by the cluster

	// Callers counts calls by their final outcome, as far as the records have that.
	Callers model.CallCounts

	rejecters  rejecters
	clustered  bool   // some of them had a cluster
	sentInVain uint64 // of Would.Miss.Sent, how many would have failed if the endpoint had failed them as often as others
}

// Who says who restricts endpoints beyond the members' own breakers.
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
		decider = model.SourceCluster
	}
	switch {
	case decider == model.SourceOperator:
		return byOverride
	case decider == model.SourceLocal && r.Override != "":
		return byReplica | byOverride
	case decider == model.SourceLocal:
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

// Side is what became of the calls of the members that did the same.
type Side struct {
	gossip.IncidentCalls
	Vain    uint64 // refused calls that would have failed, because no other call succeeded at the time
	members map[string]bool
}

// Members returns how many there are.
func (s *Side) Members() int { return len(s.members) }

func (s *Side) add(c *gossip.IncidentCalls, members map[string]bool) {
	if s.members == nil {
		s.members = map[string]bool{}
	}
	maps.Copy(s.members, members)
	s.Wanted += c.Wanted
	s.Attempts += c.Attempts
	s.Failed += c.Failed
	s.Retries += c.Retries
	s.Refused += c.Refused
	s.ByBreaker += c.ByBreaker
	s.Held += c.Held
	s.Denied += c.Denied
	s.Diverted += c.Diverted
	addClasses(&s.ByClass, &c.ByClass)
}

// record adds what one member has recorded.
func (s *Sums) record(r *gossip.Incident) {
	side := &s.Followed
	if r.Shadow {
		side = &s.Watched
	}
	side.add(&r.Calls, map[string]bool{r.Member: true})
	side.Vain += vain(r)
	s.clustered = s.clustered || !r.Alone
	if r.Override != "" && !r.Shadow { // in shadow mode a replica obeys no order
		s.Ordered += less(r.Calls.Refused, r.Calls.ByBreaker)
	}
	s.rejecters |= rejectersOf(r)
	s.would(&r.Would)
	if r.Calls.Attempts > 0 {
		s.sentInVain += uint64(math.Round(float64(r.Would.Miss.Sent) * min(float64(r.Calls.Failed)/float64(r.Calls.Attempts), 1)))
	} else {
		s.sentInVain += r.Would.Miss.Sent
	}
}

// add adds other sums.
func (s *Sums) add(o *Sums) {
	s.Followed.add(&o.Followed.IncidentCalls, o.Followed.members)
	s.Watched.add(&o.Watched.IncidentCalls, o.Watched.members)
	s.Followed.Vain += o.Followed.Vain
	s.Watched.Vain += o.Watched.Vain
	s.would(&o.Would)
	s.Ordered += o.Ordered
	s.Callers.Add(o.Callers)
	s.rejecters |= o.rejecters
	s.sentInVain += o.sentInVain
	s.clustered = s.clustered || o.clustered
}

// vain returns how many calls a member refused while none of those succeeded that it sent. Without a course it is not known.
func vain(r *gossip.Incident) uint64 {
	n, down, from := 0., false, time.Duration(0)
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

func (s *Sums) would(w *gossip.IncidentWould) {
	s.Would.Refuse.OK += w.Refuse.OK
	s.Would.Refuse.Failed += w.Refuse.Failed
	s.Would.Hold.OK += w.Hold.OK
	s.Would.Hold.Failed += w.Hold.Failed
	s.Would.Divert += w.Divert
	s.Would.Miss.Sent += w.Miss.Sent
	s.Would.Miss.Lost += w.Miss.Lost
	addClasses(&s.Would.ByClass, &w.ByClass)
}

func addClasses(to, n *gossip.ClassCounts) {
	to.CriticalPlus += n.CriticalPlus
	to.Critical += n.Critical
	to.SheddablePlus += n.SheddablePlus
	to.Sheddable += n.Sheddable
}

// Members returns how many members have recorded anything.
func (s *Sums) Members() int {
	all := maps.Clone(s.Followed.members)
	if all == nil {
		return len(s.Watched.members)
	}
	maps.Copy(all, s.Watched.members)
	return len(all)
}

// Wanted returns how many calls there were.
func (s *Sums) Wanted() uint64 { return s.Followed.Wanted + s.Watched.Wanted }

// Retries returns how many retries were sent.
func (s *Sums) Retries() uint64 { return s.Followed.Retries + s.Watched.Retries }

// Refused returns how many calls were refused, but not by members' own breakers.
func (s *Sums) Refused() uint64 { return less(s.Followed.Refused, s.Followed.ByBreaker) }

// NotSent returns how many calls were refused, whoever did that.
func (s *Sums) NotSent() uint64 { return s.Followed.Refused + s.Watched.Refused }

// NotMade returns how many calls were refused or would have been, but not by members' own breakers.
func (s *Sums) NotMade() uint64 { return s.Refused() + all(s.Would.Refuse) }

// Lost returns how many calls succeeded, here or at another endpoint, that might have failed if those who watched had followed the
// cluster: it would have refused them, or sent them to an endpoint that failed others.
func (s *Sums) Lost() uint64 {
	w := &s.Would
	return less(w.Refuse.OK, less(w.Divert, w.Refuse.Failed)) + w.Miss.Lost + s.sentInVain
}

func (s *Sums) attempts() uint64 { return s.Followed.Attempts + s.Watched.Attempts }
func (s *Sums) ok() uint64       { return less(s.attempts(), s.Followed.Failed+s.Watched.Failed) }

func all(s gossip.Spared) uint64 { return s.OK + s.Failed }

// less returns a-b, or 0 where records contradict themselves.
func less(a, b uint64) uint64 { return a - min(a, b) }
