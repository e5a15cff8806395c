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
	const want = "Ongoing since 15 December at 14:02:09 CET: payments: eu is unresponsive; calls fail (ongoing, 62 s so far). 10 of 100 calls succeeded."
	if !strings.HasPrefix(text, want) || !strings.Contains(text, "CALLS TO SUCCEEDED FAILED WAITED payments 10 90 80") {
		t.Errorf("the report does not begin with %q:\n%s", want, text)
	}
}

// TestCallsAreCountedOnce has two members, whose records of two endpoints cover the same calls to their service.
func TestCallsAreCountedOnce(t *testing.T) {
	callers := inspect.IncidentCallers{Failed: 100, Rejected: 30}
	var records []gossip.Incident
	for member := range 2 {
		r := causedBy("payments", "shop", unresponsive(member, "a", callers))
		r.Details = []gossip.Incident{unresponsive(member, "b", callers)}
		records = append(records, r)
	}
	const want = "CALLS TO SUCCEEDED FAILED OF THESE NOT SENT payments 0 200 60 ENDPOINT"
	if text := head(t, records...); !strings.Contains(text, want) {
		t.Errorf("the text lacks %q:\n%s", want, text)
	}
}
