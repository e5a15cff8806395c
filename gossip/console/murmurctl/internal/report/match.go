package report

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// This file finds the records that different members have of the same fault. The members have already
// decided what an incident is, so two records of one member are always two faults.

// subject is what a record is about: its root cause, or else its endpoint.
type subject struct {
	cause             incident.Key
	service, endpoint string
}

func subjectOf(r *gossip.Incident) subject {
	if incident.HasRootCause(r) {
		return subject{cause: incident.KeyOf(&r.RootCause)}
	}
	return subject{service: r.Service, endpoint: r.Endpoint}
}

// match has the records of one fault, at most one of each member.
type match struct {
	records []*gossip.Incident
	members map[string]bool
	whole   []*gossip.Incident // the records that were not cut short, the shortest first
	longest *gossip.Incident
}

func (m *match) add(r *gossip.Incident) {
	m.records = append(m.records, r)
	m.members[r.Member] = true
	if m.longest == nil || length(r) > length(m.longest) {
		m.longest = r
	}
	if !r.Cut {
		at := sort.Search(len(m.whole), func(i int) bool { return length(m.whole[i]) > length(r) })
		m.whole = slices.Insert(m.whole, at, r)
	}
}

// typical returns the record whose times stand for the fault: that of median length, and the shorter one of
// two. A single long record can therefore neither stretch the fault nor connect it with the next one.
func (m *match) typical() *gossip.Incident {
	if len(m.whole) == 0 {
		return m.longest
	}
	return m.whole[(len(m.whole)-1)/2]
}

// matches returns the records of each fault.
func matches(records []gossip.Incident) (all []*match) {
	bySubject := map[subject][]*gossip.Incident{}
	for i := range records {
		r := &records[i]
		bySubject[subjectOf(r)] = append(bySubject[subjectOf(r)], r)
	}
	for _, same := range bySubject {
		for _, run := range splitByTime(same) {
			all = append(all, matchRun(run)...)
		}
	}
	return all
}

// splitByTime divides records at the times that none of them covers. That keeps the search of matchRun short.
func splitByTime(records []*gossip.Incident) (runs [][]*gossip.Incident) {
	slices.SortStableFunc(records, func(a, b *gossip.Incident) int { return a.Began.Compare(b.Began) })
	var until time.Time
	for _, r := range records {
		if len(runs) == 0 || r.Began.After(until) {
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], r)
		if latestEnd(r).After(until) {
			until = latestEnd(r)
		}
	}
	return runs
}

// matchRun adds each record to the fault that it overlaps most. It begins with the members that have told the
// most faults apart, so that all of those are known when a longer record must choose.
func matchRun(run []*gossip.Incident) (all []*match) {
	faults := map[string]int{} // by member
	for _, r := range run {
		faults[r.Member]++
	}
	slices.SortStableFunc(run, func(a, b *gossip.Incident) int { return cmp.Compare(faults[b.Member], faults[a.Member]) })
	for _, r := range run {
		m := bestMatch(all, r)
		if m == nil {
			m = &match{members: map[string]bool{}}
			all = append(all, m)
		}
		m.add(r)
	}
	return all
}

// bestMatch returns the fault that a record overlaps most, of those that lack a record of its member, or nil.
func bestMatch(all []*match, r *gossip.Incident) (best *match) {
	most := time.Duration(-1)
	for _, m := range all {
		if m.members[r.Member] {
			continue
		}
		if shared := overlap(m.typical(), r); shared > most {
			best = m
			most = shared
		}
	}
	return best
}

// overlap returns the time that two records have in common. It is negative if there is a gap between them.
func overlap(a, b *gossip.Incident) time.Duration {
	endA, endB := latestEnd(a), latestEnd(b)
	return min(endA.Sub(a.Began), endB.Sub(b.Began), endA.Sub(b.Began), endB.Sub(a.Began))
}

// latestEnd returns when a fault was over at the latest. The last failure of an ejected pod can be its first.
func latestEnd(r *gossip.Incident) time.Time {
	if r.Cleared.After(r.Ended) {
		return r.Cleared
	}
	return r.Ended
}

func length(r *gossip.Incident) time.Duration { return r.Ended.Sub(r.Began) }
