// Package report merges the members' records of each incident, and renders the incidents as a text or HTML
// report.
package report

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Incident is the part of a Group that describes the calls to one service, or to one of its endpoints.
type Incident struct {
	Service      string
	Began, Ended time.Time         // the earliest start, and the latest possible end
	Records      []gossip.Incident // those of one endpoint are sorted by harm, the highest first
	Sums
}

// partsBy adds up the records of endpoints that have the same key.
func partsBy(records []gossip.Incident, key func(gossip.Incident) string) (parts []*Incident) {
	for _, same := range splitBy(records, key) {
		x := &Incident{Service: same[0].Service, Began: same[0].Began, Ended: same[0].Ended, Records: same}
		callers := map[string]inspect.CallCounts{} // by member
		for i := range same {
			r := &same[i]
			if r.Began.Before(x.Began) {
				x.Began = r.Began
			}
			x.Ended = slices.MaxFunc([]time.Time{x.Ended, latestEnd(r)}, time.Time.Compare)
			x.record(r)
			// Each of a member's records counts its calls to the whole service.
			if c, most := incident.CallCountsOf(&r.Callers), callers[r.Member]; c.Succeeded+c.Failed >= most.Succeeded+most.Failed {
				callers[r.Member] = c
			}
		}
		for _, c := range callers {
			x.Callers.Add(c)
		}
		parts = append(parts, x)
	}
	return parts
}

// splitBy returns the items of each key, in the order in which the keys first appear.
func splitBy[T any](items []T, key func(T) string) (lists [][]T) {
	index := map[string]int{}
	for _, item := range items {
		k := key(item)
		if _, known := index[k]; !known {
			index[k] = len(lists)
			lists = append(lists, nil)
		}
		lists[index[k]] = append(lists[index[k]], item)
	}
	return lists
}

// harm counts the attempts that failed or were rejected.
func harm(r *gossip.Incident) uint64 { return r.Calls.Failed + r.Calls.Refused }

// longest returns the maximum of a duration at an endpoint over all members. A member has several records
// of an endpoint if it entered or left shadow mode during the incident; their durations are added.
func (x *Incident) longest(of func(*gossip.Incident) time.Duration) (most time.Duration) {
	byMember := map[string]time.Duration{}
	for i := range x.Records {
		r := &x.Records[i]
		byMember[r.Member] += of(r)
		most = max(most, byMember[r.Member])
	}
	return most
}
