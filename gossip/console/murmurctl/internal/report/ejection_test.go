package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestEjectedPod checks that the report names an ejected pod and its fault.
func TestEjectedPod(t *testing.T) {
	r := gossip.Incident{
		Version: 1, ID: "shop-1/1", Member: "shop-1", Service: "payments", Endpoint: "10.0.0.7:80", Began: stall, Ended: stall.Add(time.Minute),
		FoundBy: inspect.SourceCluster, Decided: stall, Evidence: inspect.Evidence{Aggregator: "shop-2", Reporters: 4, Failures: 2, Outcomes: 2},
		LowestAdmitRatio: 1, Retries: inspect.RetryRatio, Ejected: 59 * time.Second, Fault: inspect.FaultHangs, Calls: inspect.IncidentCalls{Wanted: 9, Attempts: 9, Failed: 8},
	}
	alone := r
	alone.FoundBy, alone.Decided, alone.Evidence, alone.Fault = inspect.SourceLocal, time.Time{}, inspect.Evidence{State: "closed"}, inspect.FaultFails
	watched := r
	watched.Shadow, watched.Fault = true, model.LastFault+1
	replaced := r
	replaced.Cut = true
	for _, c := range []struct {
		record gossip.Incident
		want   string
	}{
		{r, "payments was unresponsive on 1 pod: look at 10.0.0.7:80 (60 s). The counts cover the calls of 1 of at least 4 replicas. " +
			"ENDPOINT ATTEMPTS FAILURES EJECTED FOR payments / 10.0.0.7:80 9 8 59 s"},
		{alone, "payments was failing on 1 pod: look at 10.0.0.7:80 (60 s)."},
		{alone, "Most affected: payments / 10.0.0.7:80 at shop-1. Detected by: the replica."},
		{replaced, "look at 10.0.0.7:80 (at least 60 s)"},
		{watched, "payments was degraded on 1 pod"},
	} {
		if text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{c.record}, nil)); !strings.Contains(text, c.want) {
			t.Errorf("the text lacks %q:\n%s", c.want, text)
		}
	}
}

// TestManyPods checks that an incident has a row for each affected pod.
func TestManyPods(t *testing.T) {
	var all []gossip.Incident
	for pod := range 12 {
		r := record(0, stall.Add(time.Duration(pod)*time.Second), "payments", fmt.Sprintf("10.0.0.%d:80", 10+pod), false)
		r.Evidence.TimedOut = r.Evidence.Failures
		all = append(all, r)
	}
	slow := record(0, stall.Add(-time.Minute), "payments", "10.0.0.9:80", false)
	slow.Evidence, slow.Throttled, slow.Ejected, slow.Fault, slow.Calls = inspect.Evidence{}, 0, 50*time.Second, inspect.FaultSlow, inspect.IncidentCalls{Wanted: 9, Attempts: 9}
	r := causedBy("payments", "shop", all[0])
	r.Details = append(all[1:], slow)
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil))
	for _, want := range []string{
		"This report has 1 incident,",
		"THROTTLED FOR EJECTED FOR payments / 10.0.0.10:80 437 42 803 62 s -",
		"payments / 10.0.0.9:80 9 - - - 50 s",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

// TestNothingWrong checks that a service under an override is reported only as restricted.
func TestNothingWrong(t *testing.T) {
	r := record(1, stall, "payments", "eu", false)
	r.FoundBy, r.Override, r.Evidence = inspect.SourceOperator, "force-open by ada until 2026-12-15T15:00:00Z: \"x\"", inspect.Evidence{}
	if text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil)); !strings.Contains(text, "payments was restricted at eu (62 s). ENDPOINT ATTEMPTS FAILURES REJECTIONS THROTTLED FOR OVERRIDE payments / eu 437 42 803 62 s force-open by ada") {
		t.Error(text)
	}
}
