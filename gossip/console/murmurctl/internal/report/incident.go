// Package report merges the members' records of each incident, and renders the incidents as a text or HTML
// report.
package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// Incident is the part of a Group that describes the calls to one service.
type Incident struct {
	Service      string
	Began, Ended time.Time // by the clocks of the members that saw it first and last
	Records      []gossip.Incident
	Sums

	explained bool // the group has a root cause
}

// byService divides the records of endpoints by their service. The parts are sorted by their start.
func byService(records []gossip.Incident) (all []*Incident) {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b gossip.Incident) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), a.Began.Compare(b.Began))
	})
	var x *Incident
	for _, r := range records {
		if x == nil || r.Service != x.Service {
			x = &Incident{Service: r.Service, Began: r.Began, Ended: r.Ended}
			all = append(all, x)
		}
		if r.Ended.After(x.Ended) {
			x.Ended = r.Ended
		}
		x.Records = append(x.Records, r)
		x.record(&r)
	}
	for _, x := range all {
		x.countCallers()
	}
	slices.SortStableFunc(all, func(a, b *Incident) int { return a.Began.Compare(b.Began) })
	return all
}

// first returns the matching record with the earliest decision, or nil.
func (x *Incident) first(fits func(*gossip.Incident) bool) *gossip.Incident {
	var first *gossip.Incident
	for i := range x.Records {
		r := &x.Records[i]
		if fits(r) && (first == nil || decisionTime(r).Before(decisionTime(first))) {
			first = r
		}
	}
	return first
}

// firstEjection returns the first record in which the endpoint was ejected, or nil.
func (x *Incident) firstEjection() *gossip.Incident {
	return x.first(func(r *gossip.Incident) bool { return r.Ejected > 0 })
}

// decisionTime returns the time of a record's first decision.
func decisionTime(r *gossip.Incident) time.Time {
	if r.Decided.IsZero() {
		return r.Began
	}
	return r.Decided
}

// longest returns the maximum of a duration over all pairs of member and endpoint. A member has
// several records of an endpoint if it entered or left shadow mode during the incident; their
// durations are added.
func (x *Incident) longest(of func(*gossip.Incident) time.Duration) (most time.Duration) {
	type seen struct{ member, endpoint string }
	all := map[seen]time.Duration{}
	for i := range x.Records {
		r := &x.Records[i]
		at := seen{r.Member, r.Endpoint}
		all[at] += of(r)
		most = max(most, all[at])
	}
	return most
}

// lowestAdmitRatio returns the lowest admit ratio at any member.
func (x *Incident) lowestAdmitRatio() float64 {
	ratio := 1.
	for i := range x.Records {
		ratio = min(ratio, x.Records[i].LowestAdmitRatio)
	}
	return ratio
}
