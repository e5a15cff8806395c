package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Group is what one fault has caused at all services. The reader sees it as one incident.
type Group struct {
	Began, Ended time.Time
	Parts        []*Incident // those of the culprit's service first; otherwise in the order in which they began
	Sums

	root    root
	culprit model.Culprit // what is wrong there
}

// Groups returns a group for the records that have the same root cause and overlap in time.
// incidents is the result of Merge. The groups are sorted by their start.
func Groups(incidents []*Incident) (groups []*Group) {
	var roots []root // in a fixed order
	records := map[root][]gossip.Incident{}
	for i, assigned := range assignRoots(incidents) {
		for j, at := range assigned {
			if records[at] == nil {
				roots = append(roots, at)
			}
			records[at] = append(records[at], incidents[i].Records[j])
		}
	}
	for _, at := range roots {
		groups = append(groups, groupsOf(at, Merge(records[at]))...)
	}
	slices.SortStableFunc(groups, func(a, b *Group) int { return a.Began.Compare(b.Began) })
	return groups
}

// groupsOf joins the incidents of one root that overlap in time. They must be sorted by their start.
func groupsOf(at root, parts []*Incident) (groups []*Group) {
	var g *Group
	for _, x := range parts {
		if g == nil || x.Began.Sub(g.Ended) > mergeGap {
			g = &Group{Began: x.Began, Ended: x.Ended, root: at}
			groups = append(groups, g)
		}
		if x.Ended.After(g.Ended) {
			g.Ended = x.Ended
		}
		g.Parts = append(g.Parts, x)
		g.add(&x.Sums)
	}
	rank := func(x *Incident) int {
		if x.Service == at.service {
			return 0
		}
		return 1
	}
	for _, g := range groups {
		slices.SortStableFunc(g.Parts, func(a, b *Incident) int { return cmp.Compare(rank(a), rank(b)) })
		g.culprit = g.findCulprit()
	}
	return groups
}

// Ongoing reports whether the incident of some service is not over.
func (g *Group) Ongoing() bool { return slices.ContainsFunc(g.Parts, (*Incident).Ongoing) }

// impact returns the most severe impact on the callers of any service.
func (g *Group) impact() model.Impact {
	for _, impact := range []model.Impact{model.ImpactFailing, model.ImpactDelayed, model.ImpactSucceeding} {
		if slices.ContainsFunc(g.Parts, func(x *Incident) bool { return x.Callers.Impact() == impact }) {
			return impact
		}
	}
	return model.ImpactIdle
}

// in changes the time zone of the group and its parts.
func (g *Group) in(zone *time.Location) {
	g.Began, g.Ended = g.Began.In(zone), g.Ended.In(zone)
	for _, x := range g.Parts {
		x.Began, x.Ended = x.Began.In(zone), x.Ended.In(zone)
	}
}
