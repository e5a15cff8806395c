package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Group is what all members have recorded about one fault. The reader sees it as one incident.
type Group struct {
	Began, Ended time.Time
	Recovered    time.Time   // zero if that is unknown
	Parts        []*Incident // those of the culprit's service first; otherwise in the order in which they began
	Sums

	cause   inspect.RootCause // zero if the records have none; there is then exactly one part
	ongoing bool
}

// Groups returns a group for the records that have the same root cause and overlap in time. Records without a
// root cause are grouped by their service. The groups are sorted by their start.
func Groups(records []gossip.Incident) (groups []*Group) {
	var unexplained []gossip.Incident
	byCulprit := map[incident.Key][]*gossip.Incident{}
	for i := range records {
		if r := &records[i]; incident.HasRootCause(r) {
			key := incident.KeyOf(&r.RootCause)
			byCulprit[key] = append(byCulprit[key], r)
		} else {
			unexplained = append(unexplained, *r)
		}
	}
	for _, same := range byCulprit {
		for _, overlapping := range splitByTime(same) {
			groups = append(groups, newGroup(overlapping))
		}
	}
	for _, x := range Merge(unexplained) {
		groups = append(groups, &Group{Began: x.Began, Ended: x.Ended, Parts: []*Incident{x}, ongoing: x.Ongoing()})
	}
	for _, g := range groups {
		for _, x := range g.Parts {
			g.add(&x.Sums)
		}
	}
	slices.SortStableFunc(groups, func(a, b *Group) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(b.cause.Says, a.cause.Says))
	})
	return groups
}

// splitByTime returns the runs of records that overlap in time.
func splitByTime(records []*gossip.Incident) (runs [][]*gossip.Incident) {
	slices.SortStableFunc(records, func(a, b *gossip.Incident) int { return a.Began.Compare(b.Began) })
	var until time.Time
	for _, r := range records {
		if len(runs) == 0 || r.Began.Sub(until) > mergeGap {
			until = r.Ended
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], r)
		if r.Ended.After(until) {
			until = r.Ended
		}
	}
	return runs
}

// newGroup joins the members' records of one incident. Their times differ little, and it takes the medians.
func newGroup(records []*gossip.Incident) *Group {
	g := &Group{cause: records[len(records)/2].RootCause, Began: records[len(records)/2].Began}
	var endpoints []gossip.Incident
	var ends, recoveries []time.Time
	for _, r := range records {
		g.cause = culprit.Union(&g.cause, &r.RootCause)
		endpoints = append(endpoints, incident.Endpoints(r)...)
		if r.Ended.After(g.Ended) {
			g.Ended = r.Ended
		}
		if r.Recovered.IsZero() {
			g.ongoing = g.ongoing || r.Ongoing
		} else {
			ends = append(ends, r.Ended)
			recoveries = append(recoveries, r.Recovered)
		}
	}
	if len(ends) > 0 && !g.ongoing { // Otherwise no member has seen the end.
		g.Ended = slices.MaxFunc([]time.Time{median(ends), g.Began}, time.Time.Compare)
		g.Recovered = median(recoveries)
	}
	g.cause.Says = culprit.Recap(&g.cause)
	g.Parts = Merge(endpoints)
	slices.SortStableFunc(g.Parts, func(a, b *Incident) int { return cmp.Compare(g.rank(a), g.rank(b)) })
	return g
}

func median(times []time.Time) time.Time {
	slices.SortFunc(times, time.Time.Compare)
	return times[len(times)/2]
}

// rank is 0 for a part at the culprit's service, and otherwise 1.
func (g *Group) rank(x *Incident) int {
	if x.Service == g.cause.Service {
		return 0
	}
	return 1
}

// services returns the sorted services of the culprit and of the parts.
func (g *Group) services() (names []string) {
	if g.cause.Kind != "" {
		names = append(names, g.cause.Service)
	}
	for _, x := range g.Parts {
		names = append(names, x.Service)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Ongoing reports whether the fault is not over.
func (g *Group) Ongoing() bool { return g.ongoing }

// Headline names the culprit, says what it did and whom that affected, and for how long.
func (g *Group) Headline() string {
	if g.cause.Kind == "" {
		return g.Parts[0].Headline()
	}
	lasted := duration(g.Ended.Sub(g.Began), g.ongoing)
	if g.Recovered.IsZero() && !g.ongoing {
		lasted += " or longer"
	} else if lag := g.Recovered.Sub(g.Ended); lag >= time.Second {
		lasted += "; calls were back to normal " + inspect.FormatDuration(lag) + " later"
	}
	return g.cause.Says + " (" + lasted + ")"
}

// Heading returns the line that introduces a part of the group. It is empty if the group's headline is
// about that part alone.
func (g *Group) Heading(x *Incident) string {
	if g.cause.Kind == "" {
		return ""
	}
	return textutil.Printable(cmp.Or(x.summary(), "The calls to "+x.Service)) + ":"
}

// impact returns the most severe impact on the callers of any service.
func (g *Group) impact() inspect.Impact {
	for _, impact := range []inspect.Impact{inspect.ImpactFailing, inspect.ImpactDelayed, inspect.ImpactSucceeding} {
		if slices.ContainsFunc(g.Parts, func(x *Incident) bool { return model.ImpactOf(x.Callers) == impact }) {
			return impact
		}
	}
	return inspect.ImpactIdle
}

// in changes the time zone of the group and its parts.
func (g *Group) in(zone *time.Location) {
	g.Began, g.Ended = g.Began.In(zone), g.Ended.In(zone)
	for _, x := range g.Parts {
		x.Began, x.Ended = x.Began.In(zone), x.Ended.In(zone)
	}
}
