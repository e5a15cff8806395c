package main

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// TestDescribeIncident checks that the log names the culprit, also if the record has no endpoint.
func TestDescribeIncident(t *testing.T) {
	ended := time.Time{}.Add(3 * time.Second)
	search := inspect.RootCause{Kind: inspect.CulpritService, Service: "search", LookAt: "search"}
	calls := inspect.IncidentCalls{Wanted: 9, Refused: 2, Failed: 4}
	for want, r := range map[string]gossip.Incident{
		"an incident of search (3 s), which did not affect its own calls": {
			Service: "search", RootCause: search, Ended: ended,
		},
		"an incident of search-a (at least 3 s): 2 of its 9 first attempts were rejected, and 4 attempts failed": {
			Service: "search", Endpoint: "search-a", Ended: ended, LowerBound: true, Calls: calls,
		},
	} {
		if got := describeIncident(&r); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
