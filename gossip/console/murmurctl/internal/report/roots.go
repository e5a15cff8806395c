package report

import (
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
)

// This file finds the root cause of each record. It gives the records to culprit.Roots, as a member
// does with the findings of the others.

// root is where a root cause lies: at a service, or on the network path of a member. It has no endpoint,
// because the records of an overloaded service name each of them in turn.
type root struct{ service, member string }

// assignRoots returns the root of each record of each incident. The incidents must be sorted by their
// start. Only those that overlap with an incident count as evidence about it.
func assignRoots(incidents []*Incident) [][]root {
	reports := make([][]culprit.Report, len(incidents))
	for i, x := range incidents {
		reports[i] = x.reports()
	}
	assigned := make([][]root, len(incidents))
	for i, x := range incidents {
		var evidence []culprit.Report
		for j, other := range incidents {
			if other.Began.Sub(x.Ended) > mergeGap {
				break
			}
			if x.Began.Sub(other.Ended) <= mergeGap {
				evidence = append(evidence, reports[j]...)
			}
		}
		assigned[i] = x.roots(reports[i], withCulprit(evidence))
	}
	return assigned
}

// withCulprit deletes the reports that have no culprit.
func withCulprit(reports []culprit.Report) []culprit.Report {
	return slices.DeleteFunc(reports, func(r culprit.Report) bool { return r.Culprit.Kind == "" })
}

// reports returns a report for each record. Its culprit is zero if the record is no evidence of one.
func (x *Incident) reports() []culprit.Report {
	var inferred model.Culprit
	if x.namedCulprit().Kind == "" {
		inferred = x.inferredCulprit()
	}
	all := make([]culprit.Report, len(x.Records))
	for i := range x.Records {
		r := &x.Records[i]
		f := culprit.Finding{Service: r.Service, Culprit: r.Culprit, Cause: r.Cause, Since: r.Began}
		if f.Culprit.Kind == "" {
			f.Culprit = inferred
		}
		f.Admitted = f.Culprit.Kind != model.CulpritDependency && culprit.AdmitsFault(r.Because)
		all[i] = culprit.Report{Member: r.Member, Finding: f}
	}
	return all
}

// roots returns the root of each record, given their reports. A record without a culprit stays with the
// first one that has a root.
func (x *Incident) roots(reports, evidence []culprit.Report) []root {
	roots := make([]root, len(reports))
	known := map[string]root{} // Most records of an incident say the same.
	for i := range reports {
		r := &reports[i]
		if r.Culprit.Kind == "" {
			continue
		}
		key := fmt.Sprintf("%q", r.Culprit)
		if r.Culprit.Kind == model.CulpritNetworkPath {
			key += r.Member
		}
		if _, ok := known[key]; !ok {
			known[key] = rootOf(r, evidence)
		}
		roots[i] = known[key]
	}
	fallback := root{service: x.Service}
	if i := slices.IndexFunc(roots, func(at root) bool { return at != root{} }); i >= 0 {
		fallback = roots[i]
	}
	for i := range roots {
		if roots[i] == (root{}) {
			roots[i] = fallback
		}
	}
	return roots
}

// rootOf returns the root cause that explains one of the reports in evidence, or the zero root if there
// is none. culprit.Roots lists only a few root causes and callers, so rootOf marks no other report as
// affected: the root cause that affects any caller is then the most relevant, and comes first.
func rootOf(r *culprit.Report, evidence []culprit.Report) root {
	marked := slices.Clone(evidence)
	for i := range marked {
		marked[i].Affected = marked[i].Member == r.Member && marked[i].Equal(&r.Finding)
	}
	causes := culprit.Roots(marked)
	if len(causes) == 0 || len(causes[0].Affected) == 0 {
		return root{}
	}
	c := &causes[0]
	if c.Kind == model.CulpritNetworkPath { // One member can lose several services.
		return root{member: c.Member}
	}
	return root{service: c.Service}
}

// findCulprit returns what is wrong at the root of a group. Several faulty endpoints count as the service.
func (g *Group) findCulprit() model.Culprit {
	if g.root.service == "" {
		return model.Culprit{Kind: model.CulpritNetworkPath}
	}
	var direct []culprit.Report
	for _, x := range g.Parts {
		if x.Service == g.root.service {
			direct = append(direct, x.reports()...)
		}
	}
	causes := culprit.Roots(withCulprit(direct))
	if len(causes) != 1 {
		return model.Culprit{Kind: model.CulpritService}
	}
	if c := &causes[0]; c.Service == g.root.service && c.Kind != model.CulpritNetworkPath {
		return model.Culprit{Kind: c.Kind, Endpoint: c.Endpoint}
	}
	return model.Culprit{Kind: model.CulpritService} // These records alone have another root than all of them.
}

// culprit returns the culprit of the calls to this service.
func (x *Incident) culprit() model.Culprit {
	if named := x.namedCulprit(); named.Kind != "" {
		return named
	}
	return x.inferredCulprit()
}

// namedCulprit returns the culprit that the records name for the longest time, or the zero one.
func (x *Incident) namedCulprit() (found model.Culprit) {
	type identity struct {
		kind                 model.CulpritKind
		endpoint, dependency string
	}
	named := map[identity]time.Duration{}
	longest := time.Duration(-1)
	for i := range x.Records {
		r := &x.Records[i]
		if r.Culprit.Kind == "" {
			continue
		}
		id := identity{r.Culprit.Kind, r.Culprit.Endpoint, r.Culprit.Dependency()}
		named[id] += r.Ended.Sub(r.Began)
		if named[id] > longest {
			found = r.Culprit
			longest = named[id]
		}
	}
	return found
}

// inferredCulprit returns the culprit for records of earlier releases. They name none, so their failed
// responses are the evidence.
func (x *Incident) inferredCulprit() model.Culprit {
	var all culprit.Endpoint
	for i := range x.Records {
		all.Responses = append(all.Responses, x.Records[i].Because...)
	}
	failed := model.FailedAttempts{Other: x.Enforcing.Failed + x.Shadow.Failed}
	return culprit.Find(&culprit.Evidence{Service: x.Service, Failed: failed, Endpoints: []culprit.Endpoint{all}})
}

// naming returns the records that name a culprit of the given kind.
func (g *Group) naming(kind model.CulpritKind) (records []*gossip.Incident) {
	for _, x := range g.Parts {
		for i := range x.Records {
			if r := &x.Records[i]; r.Culprit.Kind == kind {
				records = append(records, r)
			}
		}
	}
	return records
}
