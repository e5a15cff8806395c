// Package report tells the story of incidents from the records that each member has made of them.
package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// Incident is what all members together saw of an incident of one service.
type Incident struct {
	Service      string
	Began, Ended time.Time // by the clocks of the members that saw it first and last
	Records      []gossip.Incident
	Sums
}

// apart is how far the times of records about the same incident may be apart: members notice it within
// a second or two of each other, and their clocks may differ by some seconds. It is less than the
// ten seconds that lie at least between two incidents of one endpoint at the same member.
const apart = 5 * time.Second

// Merge finds out which records are about the same incident: those of the same service whose times overlap, of whichever
// of its endpoints. The incidents are in the order in which they began.
func Merge(records []gossip.Incident) (all []*Incident) {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b gossip.Incident) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), a.Began.Compare(b.Began))
	})
	var x *Incident
	for _, r := range records {
		if x == nil || r.Service != x.Service || r.Began.Sub(x.Ended) > apart {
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

// first returns the record with the earliest decision among those that fit, or nil.
func (x *Incident) first(fits func(*gossip.Incident) bool) *gossip.Incident {
	var first *gossip.Incident
	for i := range x.Records {
		r := &x.Records[i]
		if fits(r) && (first == nil || when(r).Before(when(first))) {
			first = r
		}
	}
	return first
}

// bad returns the first record that says that first attempts avoided the endpoint, or nil.
func (x *Incident) bad() *gossip.Incident {
	return x.first(func(r *gossip.Incident) bool { return r.Avoided > 0 })
}

// when is the time of a record's first decision.
func when(r *gossip.Incident) time.Time {
	if r.Decided.IsZero() {
		return r.Began
	}
	return r.Decided
}

// longest returns the longest of a duration that each record has. A member has several records of an endpoint if it began or ceased
// to follow the cluster meanwhile; those count together.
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

// lowest is the smallest fraction of first tries that any member was told to send.
func (x *Incident) lowest() float64 {
	phi := 1.
	for i := range x.Records {
		phi = min(phi, x.Records[i].LowestPhi)
	}
	return phi
}
