package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
)

// maxListed is how many services or members a headline names in one list.
const maxListed = 5

// Headline names the culprit first, then says what it did and for how long, and which other services
// it has affected.
func (g *Group) Headline() string {
	lasted := duration(g.Ended.Sub(g.Began), g.Ongoing())
	switch {
	case g.culprit.Kind == model.CulpritFlood:
		return textutil.Printable(g.floodHeadline(lasted))
	case g.culprit.Kind == model.CulpritNetworkPath:
		return textutil.Printable(g.networkPathHeadline(lasted))
	case g.Parts[0].Service != g.root.service:
		return textutil.Printable(fmt.Sprintf("%s was failing (%s), according to the records of the calls to %s: look at %[1]s",
			g.root.service, lasted, list(g.servicesExcept(nil))))
	}
	return textutil.Printable(g.mainPart().headline(g.culprit, lasted) + g.victimsClause([]string{g.root.service}))
}

// mainPart returns the longest part of the culprit's service, which must have one.
func (g *Group) mainPart() *Incident {
	longest := g.Parts[0]
	for _, x := range g.Parts {
		if x.Service == g.root.service && x.Ended.Sub(x.Began) > longest.Ended.Sub(longest.Began) {
			longest = x
		}
	}
	return longest
}

func (g *Group) floodHeadline(lasted string) string {
	var members []string
	for _, r := range g.naming(model.CulpritFlood) {
		members = append(members, memberOf(r))
	}
	members = sortedSet(members)
	subject, usual := list(members), "its usual traffic"
	if len(members) > 1 {
		subject, usual = "several replicas", "their usual traffic"
	}
	return fmt.Sprintf("%s flooded %s with several times %s (%s)%s: look at %s",
		subject, g.root.service, usual, lasted, g.victimsClause([]string{g.root.service}), list(members))
}

func (g *Group) networkPathHeadline(lasted string) string {
	var unreached []string
	member := g.root.member
	for _, r := range g.naming(model.CulpritNetworkPath) {
		unreached = append(unreached, r.Service)
		if r.Member == g.root.member {
			member = memberOf(r)
		}
	}
	unreached = sortedSet(unreached)
	what := "a service"
	if len(unreached) > 0 {
		what = list(unreached)
	}
	return fmt.Sprintf("%s could not reach %s, although other replicas could (%s)%s: look at %[1]s and its network path",
		member, what, lasted, g.victimsClause(unreached))
}

// memberOf returns the member that made a record, with its address and program if the record has them.
func memberOf(r *gossip.Incident) string {
	if r.Addr == "" || r.Program == "" {
		return r.Member
	}
	return r.Member + " (" + r.Addr + ") of " + r.Program
}

// victimsClause lists the services that the headline has not named yet. It is empty if there are none.
func (g *Group) victimsClause(named []string) string {
	victims := g.servicesExcept(named)
	if len(victims) == 0 {
		return ""
	}
	return "; that also affected the calls to " + list(victims)
}

func (g *Group) servicesExcept(named []string) (services []string) {
	for _, x := range g.Parts {
		if !slices.Contains(named, x.Service) {
			services = append(services, x.Service)
		}
	}
	return sortedSet(services)
}

// Heading returns the line that introduces a part of the group. It is empty if the group's headline is
// about that part alone.
func (g *Group) Heading(x *Incident) string {
	began := x.Began.Format(time.TimeOnly)
	switch {
	case x.Service != g.root.service && g.culprit.Kind != model.CulpritNetworkPath:
		return began + " As a result, " + x.Headline() + "."
	case len(g.Parts) > 1:
		return began + " The calls to " + textutil.Printable(x.Service) + ":"
	}
	return ""
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// list joins names, as in "a, b and c".
func list(names []string) string {
	switch n := len(names); {
	case n <= 1:
		return strings.Join(names, "")
	case n > maxListed:
		return strings.Join(names[:maxListed], ", ") + " and " + count(uint64(n-maxListed), "other")
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}
