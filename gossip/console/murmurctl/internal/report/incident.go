// Package report groups the members' incident records by their root cause, merges the records of their
// endpoints by service, and renders the result as a text or HTML report.
package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// Incident is the merged records of all members about one incident of a service.
type Incident struct {
	Service      string
	Began, Ended time.Time // by the clocks of the members that saw it first and last
	Records      []gossip.Incident
	Sums
}

// mergeGap is the largest gap between records of the same incident. Members detect an incident
// within a second or two of each other, and their clocks may differ by a few seconds. The gap is
// less than the ten seconds that always separate two incidents of one endpoint at one member.
const mergeGap = 5 * time.Second

// Merge groups records into incidents. Records belong together if they have the same service and
// overlap in time, regardless of their endpoint. The incidents are sorted by their start.
func Merge(records []gossip.Incident) (all []*Incident) {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b gossip.Incident) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), a.Began.Compare(b.Began))
	})
	var x *Incident
	for _, r := range records {
		if x == nil || r.Service != x.Service || r.Began.Sub(x.Ended) > mergeGap {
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
