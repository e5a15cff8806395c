package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// This file lists the fields of records. It adds up those of several members, and draws no conclusions.

// Field is a named value. The value is empty if the records have none.
type Field struct{ Name, Value string }

// Table has the names of the columns, and then the rows. It is empty if there are no rows.
type Table [][]string

// tableOf returns a table without the columns that are empty in all rows. All rows have the same fields.
func tableOf(rows [][]Field) Table {
	if len(rows) == 0 {
		return nil
	}
	t := make(Table, 1+len(rows))
	for column, f := range rows[0] {
		if !slices.ContainsFunc(rows, func(row []Field) bool { return row[column].Value != "" }) {
			continue
		}
		t[0] = append(t[0], f.Name)
		for i, row := range rows {
			t[1+i] = append(t[1+i], cmp.Or(textutil.Printable(row[column].Value), "-"))
		}
	}
	return t
}

// Tables returns the calls to each service, and the attempts at each endpoint.
func (g *Group) Tables() []Table {
	var services, endpoints [][]Field
	for _, x := range g.Parts {
		if c := x.Callers; c != (inspect.CallCounts{}) {
			services = append(services, []Field{
				{"Calls to", x.Service}, {"Succeeded", number(c.Succeeded)}, {"Failed", number(c.Failed)},
				{"Of these not sent", figure(c.Rejected)}, {"Waited", figure(c.Waited)},
			})
		}
	}
	for _, e := range g.endpoints {
		longest := func(of func(*gossip.Incident) time.Duration) string { return span(e.longest(of)) }
		overridden := max(slices.IndexFunc(e.Records, func(r gossip.Incident) bool { return r.Override != "" }), 0)
		endpoints = append(endpoints, slices.Concat([]Field{{"Endpoint", placeOf(&e.Records[0])}}, e.attempts(), []Field{
			{"Breaker open for", longest(func(r *gossip.Incident) time.Duration { return r.BreakerOpen })},
			{"Throttled for", longest(func(r *gossip.Incident) time.Duration { return applied(r).Throttled })},
			{"Ejected for", longest(func(r *gossip.Incident) time.Duration { return applied(r).Ejected })},
			{"Override", e.Records[overridden].Override},
		}))
	}
	return slices.DeleteFunc([]Table{tableOf(services), tableOf(endpoints)}, func(t Table) bool { return t == nil })
}

// applied returns a record without the restrictions that, in shadow mode, may only have been the cluster's advice.
func applied(r *gossip.Incident) *gossip.Incident {
	if r.Shadow {
		return &gossip.Incident{LowestAdmitRatio: 1, Retries: inspect.RetryAll}
	}
	return r
}

func (s *Sums) attempts() []Field {
	c := &s.Calls
	return []Field{{"Attempts", figure(c.Attempts)}, {"Failures", figure(c.Failed)}, {"Rejections", figure(c.Refused)}, {"Retries", figure(c.Retries)}}
}

// Facts returns the times of the incident, and the further fields of the endpoint that was affected most.
// Its counts are those of all members, and the rest is from the member with the most unsuccessful attempts,
// if possible one outside shadow mode.
func (g *Group) Facts() []Field {
	at := func(t time.Time) string { return when(!t.IsZero(), t.In(g.Began.Location()).Format(clockLayout)) }
	facts := []Field{
		{"Last failure", when(!g.shown.Recovered.IsZero(), at(g.shown.Ended))},
		{"Calls back to normal by", when(!g.shown.Cut, at(g.shown.Recovered))}, {"Last shown", at(g.shown.Cleared)},
	}
	if len(g.endpoints) > 0 {
		e := g.endpoints[0]
		r := &e.Records[max(slices.IndexFunc(e.Records, func(r gossip.Incident) bool { return !r.Shadow }), 0)]
		limits := applied(r)
		facts = append(facts, []Field{
			{"Most affected", placeOf(r) + " at " + r.Member}, {"Cause", string(r.Cause)}, {"Detected by", sources[r.FoundBy]},
			{"Evidence", when(r.Evidence.Outcomes > 0, r.Evidence.String())},
			{"Lowest admit ratio", when(limits.LowestAdmitRatio < 1, percent(limits.LowestAdmitRatio))},
			{"Retry mode", retryModes[limits.Retries]}, {"Recovery took", span(limits.Recovery)}, {"Failed responses name", e.causeChains()},
			{"Rejected mainly by", e.rejecters()},
			{"Rejections by class", byClass(&e.Calls.ByClass)}, {"Sent to another endpoint", figure(e.Calls.Diverted)},
			{"Retries skipped (retries off)", figure(e.Calls.Held)}, {"Retries skipped (no budget)", figure(e.Calls.Denied)},
		}...)
	}
	return slices.DeleteFunc(facts, func(f Field) bool { return f.Value == "" })
}

// rejecters names, for all members, who has rejected most of their attempts.
func (x *Incident) rejecters() string {
	var names []string
	for i := range x.Records {
		if r := &x.Records[i]; r.Calls.Refused > 0 {
			names = append(names, sources[rejecter(r)])
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

func rejecter(r *gossip.Incident) inspect.Source {
	switch {
	case r.Shadow, r.Alone, r.Calls.ByBreaker > r.Calls.Refused/2:
		return inspect.SourceLocal
	case r.Summary == "": // Records of earlier releases only say who was first.
		return max(r.FoundBy, inspect.SourceCluster)
	}
	return r.DecidedBy
}

// causeChains adds up the cause chains that failed responses have reported.
func (x *Incident) causeChains() string {
	var blames []inspect.Blame
	for i := range x.Records {
		blames = append(blames, x.Records[i].Because...)
	}
	var chains []string
	for _, same := range splitBy(blames, func(b inspect.Blame) string { return strings.Join(b.Services, inspect.ChainSeparator) }) {
		sum := inspect.Blame{Services: same[0].Services}
		for _, b := range same {
			sum.Responses += b.Responses
		}
		chains = append(chains, sum.String())
	}
	return strings.Join(chains, ", ")
}

var (
	sources    = map[inspect.Source]string{inspect.SourceLocal: "the replica", inspect.SourceCluster: "the cluster", inspect.SourceOperator: "an operator"}
	retryModes = map[inspect.RetryMode]string{inspect.RetryRatio: "limited", inspect.RetryNone: "off"}
)

// Places returns a row for each culprit, the one with the most incidents first.
func (r *Report) Places() Table {
	byPlace := splitBy(r.Groups, (*Group).place)
	slices.SortStableFunc(byPlace, func(a, b []*Group) int { return cmp.Compare(len(b), len(a)) })
	var rows [][]Field
	for _, groups := range byPlace {
		var sums Sums
		for _, g := range groups {
			sums.add(&g.Sums)
		}
		rows = append(rows, slices.Concat(
			[]Field{{"Culprit", groups[0].place()}, {"Incidents", number(uint64(len(groups)))}, {"Duration", totalDuration(groups)}},
			sums.attempts(),
			[]Field{{"Would be rejected", figure(all(sums.Would.Refuse))}, {"Of these failed", figure(sums.Would.Refuse.Failed)}},
		))
	}
	return tableOf(rows)
}

// totalDuration adds up the shortest and the longest possible durations of incidents.
func totalDuration(groups []*Group) string {
	total := gossip.Incident{LowerBound: true}
	for _, g := range groups {
		r := g.shown
		most := length(r)
		if r.Cut || r.LowerBound || r.RootCause.Endpoint != "" {
			most = max(most, r.Cleared.Sub(r.Began))
		}
		total.Ended = total.Ended.Add(length(r))
		total.Cleared = total.Cleared.Add(most)
		total.Cut = total.Cut || r.Cut || g.Ongoing() || r.LowerBound && r.Cleared.IsZero()
	}
	return total.Lasted()
}

// place names the culprit.
func (g *Group) place() string {
	c := &g.cause
	switch {
	case c.Kind == "":
		found := g.Parts[0].culprit()
		return cmp.Or(found.Dependency(), placeOf(g.shown))
	case c.Kind == inspect.CulpritQuota:
		return "quota " + c.LookAt
	case c.Kind == inspect.CulpritDependency:
		return "a dependency of " + c.Service
	case c.Endpoint != "":
		return c.Service + " / " + c.Endpoint
	}
	return c.LookAt
}

func placeOf(r *gossip.Incident) string { return r.Service + " / " + r.Endpoint }
