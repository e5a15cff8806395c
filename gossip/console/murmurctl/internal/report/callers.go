package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// This file reports what callers experienced. Records of earlier releases do not have that.

// maxOngoingListed is how many ongoing incidents the head of a report lists.
const maxOngoingListed = 10

// countCallers adds up the calls to the service during the incident.
//
// Each record counts the calls to the whole service, so records of one member that overlap in time
// count the same calls. Of such records it takes the highest counts, which is a lower bound.
func (x *Incident) countCallers() {
	type run struct {
		ended time.Time
		calls inspect.CallCounts
	}
	runs := map[string]run{}   // by member
	for i := range x.Records { // in the order in which they began
		r := &x.Records[i]
		last := runs[r.Member]
		c := incident.CallCountsOf(&r.Callers)
		if !r.Began.Before(last.ended) {
			x.Callers.Add(last.calls)
			last = run{}
		}
		if r.Ended.After(last.ended) {
			last.ended = r.Ended
		}
		l := &last.calls
		l.Succeeded = max(l.Succeeded, c.Succeeded)
		l.Failed = max(l.Failed, c.Failed)
		l.Rejected = max(l.Rejected, c.Rejected)
		l.Waited = max(l.Waited, c.Waited)
		runs[r.Member] = last
	}
	for _, last := range runs {
		x.Callers.Add(last.calls)
	}
}

// withCallersOnce returns the endpoints' records of one member's incident, in which only the one with the most
// calls to each service keeps their counts. All of them count from the start of the incident.
func withCallersOnce(records []gossip.Incident) []gossip.Incident {
	records = slices.Clone(records)
	total := func(r *gossip.Incident) uint64 { return r.Callers.Succeeded + r.Callers.Failed }
	most := map[string]*gossip.Incident{}
	for i := range records {
		r := &records[i]
		fewer := most[r.Service]
		if fewer == nil || total(r) > total(fewer) {
			most[r.Service] = r
		} else {
			fewer = r
		}
		if fewer != nil {
			fewer.Callers = inspect.IncidentCallers{Impact: fewer.Callers.Impact}
		}
	}
	return records
}

// callersOf adds up the calls during all incidents. It counts a call once, even if several incidents overlap.
func callersOf(groups []*Group) (total inspect.CallCounts) {
	var records []gossip.Incident
	for _, g := range groups {
		for _, x := range g.Parts {
			records = append(records, x.Records...)
		}
	}
	for _, x := range byService(records) {
		total.Add(x.Callers)
	}
	return total
}

// summary returns the sentence that the console and the log have for the incident, such as "eu is
// unresponsive; calls go to us and succeed", or "" if no record has one. The subject and the cause
// are those of the record with the most unsuccessful attempts; the calls are those of all members.
func (x *Incident) summary() string {
	var worst *gossip.Incident
	var servedBy []string
	harm := func(r *gossip.Incident) uint64 { return r.Calls.Failed + r.Calls.Refused }
	for i := range x.Records {
		if r := &x.Records[i]; r.Summary != "" {
			servedBy = append(servedBy, r.Callers.ServedBy...)
			if worst == nil || harm(r) > harm(worst) {
				worst = r
			}
		}
	}
	if worst == nil {
		return ""
	}
	affected := x.endpoints(func(r *gossip.Incident) bool { return r.Cause == worst.Cause })
	slices.Sort(servedBy)
	servedBy = slices.DeleteFunc(slices.Compact(servedBy), func(name string) bool { return slices.Contains(affected, name) })
	c := inspect.IncidentCallers{
		Impact: model.ImpactOf(x.Callers), ServedBy: servedBy,
		Succeeded: x.Callers.Succeeded, Failed: x.Callers.Failed, Rejected: x.Callers.Rejected, Waited: x.Callers.Waited,
	}
	if len(affected) > 1 || strings.HasPrefix(worst.Summary, x.Service+" is ") {
		if len(affected) > 1 && len(servedBy) > 0 && worst.Cause != "" {
			return x.Service + ": " + model.Sentence(fmt.Sprintf("%d endpoints are", len(affected)), worst.Cause, c.Impact, x.Callers, servedBy)
		}
		return incident.Summarize(x.Service, worst.Cause, &c)
	}
	return x.Service + ": " + incident.Summarize(worst.Endpoint, worst.Cause, &c)
}

// outcomes counts calls by what their callers got. It returns "" if there are none.
func outcomes(c inspect.CallCounts) string {
	total := c.Succeeded + c.Failed
	if total == 0 {
		return ""
	}
	text := fmt.Sprintf("%s of %s succeeded", number(c.Succeeded), count(total, "call"))
	if c.Failed > 0 {
		text += fmt.Sprintf(" and %s failed", number(c.Failed))
	}
	if c.Waited > 0 {
		text += fmt.Sprintf("; %s had to wait in the queue", number(c.Waited))
	}
	return text + "."
}

// lead returns the first paragraphs of a report: the ongoing incidents or else the last one, each
// with what its callers experienced.
func (r *Report) lead() (paragraphs []string) {
	describe := func(label string, x *Group) string {
		head := fmt.Sprintf("%s %s: %s.", label, x.Began.Format("2 January at "+clockLayout), x.Headline())
		sentences := []string{head, outcomes(x.Callers), x.Coverage()}
		return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), " ")
	}
	ongoing := 0
	for _, x := range slices.Backward(r.Groups) {
		if x.Ongoing() {
			ongoing++
			if ongoing <= maxOngoingListed {
				paragraphs = append(paragraphs, describe("Ongoing since", x))
			}
		}
	}
	switch {
	case ongoing == 0:
		return []string{describe("The last incident began on", r.Groups[len(r.Groups)-1])}
	case ongoing > maxOngoingListed:
		paragraphs = append(paragraphs, fmt.Sprintf("Further ongoing incidents, listed below: %d.", ongoing-maxOngoingListed))
	}
	return paragraphs
}

// impacts says in how many incidents callers were affected. It returns "" for a single incident,
// which lead has described.
func (r *Report) impacts() string {
	n := map[inspect.Impact]int{}
	for _, x := range r.Groups {
		n[x.Impact()]++
	}
	if len(r.Groups) == 1 || n[inspect.ImpactIdle] == len(r.Groups) {
		return ""
	}
	var parts []string
	for _, p := range []struct {
		impact inspect.Impact
		words  string
	}{
		{inspect.ImpactFailing, "failed"}, {inspect.ImpactDelayed, "were delayed"},
		{inspect.ImpactSucceeding, "succeeded"}, {inspect.ImpactIdle, "were not counted"},
	} {
		if n[p.impact] > 0 {
			parts = append(parts, fmt.Sprintf("%s in %d", p.words, n[p.impact]))
		}
	}
	return strings.TrimRight(" Calls "+strings.Join(parts, ", ")+". "+outcomes(r.Callers), " ")
}
