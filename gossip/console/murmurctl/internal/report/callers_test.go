package report

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// unresponsive returns a member's record of an endpoint of payments that did not respond.
func unresponsive(member int, endpoint string, callers inspect.IncidentCallers) gossip.Incident {
	r := record(member, stall, "payments", endpoint, false)
	callers.Impact = model.ImpactOf(incident.CallCountsOf(&callers))
	r.Cause, r.DecidedBy, r.Callers = inspect.CauseUnresponsive, inspect.SourceCluster, callers
	r.Summary = incident.Summarize(endpoint, r.Cause, &callers)
	return r
}

// head returns a report's text from its first paragraph on.
func head(t *testing.T, records ...gossip.Incident) string {
	t.Helper()
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, records, nil))
	_, text, _ = strings.Cut(text, "December 2026 ")
	return text
}

func TestReportLeadsWithWorkingFailover(t *testing.T) {
	callers := inspect.IncidentCallers{Succeeded: 1240, ServedBy: []string{"us"}}
	const want = "The last incident began on 15 December at 14:02:09 CET: payments: eu is unresponsive; calls go to us and succeed (62 s). 2,480 of 2,480 calls succeeded."
	if text := head(t, unresponsive(0, "eu", callers), unresponsive(1, "eu", callers)); !strings.HasPrefix(text, want) {
		t.Errorf("the report does not begin with %q:\n%s", want, text)
	}
}

func TestReportLeadsWithOngoingIncident(t *testing.T) {
	ongoing := unresponsive(0, "eu", inspect.IncidentCallers{Succeeded: 10, Failed: 90, Waited: 80})
	ongoing.Ongoing = true
	later := record(0, stall.Add(time.Second), "search", "a", false)
	text := head(t, ongoing, later)
	const want = "Ongoing since 15 December at 14:02:09 CET: payments: eu is unresponsive; calls fail (ongoing, 62 s so far). 10 of 100 calls succeeded and 90 failed; 80 had to wait in the queue."
	if !strings.HasPrefix(text, want) || !strings.Contains(text, "Calls failed in 1, were not counted in 1.") {
		t.Errorf("the report does not begin with %q:\n%s", want, text)
	}
}

// TestCallsAreCountedOnce has records of two endpoints that cover the same calls to their service.
func TestCallsAreCountedOnce(t *testing.T) {
	callers := inspect.IncidentCallers{Failed: 100}
	a, b, again := unresponsive(0, "a", callers), unresponsive(0, "b", callers), unresponsive(0, "a", callers)
	again.Began, again.Ended = a.Ended, a.Ended.Add(time.Second)
	x := New(now.AddDate(0, 0, -14), now, []gossip.Incident{a, b, again, unresponsive(1, "a", callers)}, nil)
	if x.Callers.Failed != 300 || len(x.Groups) != 3 {
		t.Errorf("%+v in %d incidents", x.Callers, len(x.Groups))
	}
}

// TestWhoRejected checks that the report names the same authority as errors and metrics, even if
// the cluster noticed the incident first.
func TestWhoRejected(t *testing.T) {
	for source, want := range map[inspect.Source]string{
		inspect.SourceLocal: "the replica itself", inspect.SourceCluster: "the cluster", inspect.SourceOperator: "an override",
	} {
		r := unresponsive(0, "eu", inspect.IncidentCallers{Failed: 1240})
		r.DecidedBy = source
		if text := head(t, r); !strings.Contains(text, "803 first attempts were rejected by "+want+".") {
			t.Errorf("%v: %s", source, text)
		}
	}
}
