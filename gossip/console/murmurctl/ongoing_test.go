package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// TestReportListsOngoingIncident asks a real member's console during a failover.
func TestReportListsOngoingIncident(t *testing.T) {
	nettest.OnLoopback(t, testReportListsOngoingIncident)
}

func testReportListsOngoingIncident(t testing.TB) {
	useTestNetwork(t)
	_, c, page := operator(t)
	g := calls(t, c, "search", failover.Endpoint{Name: "eu"}, failover.Endpoint{Name: "us", Priority: 1})
	clustertest.Poll(t, "an ongoing incident", func() bool {
		_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "eu" {
				return errors.New("down")
			}
			return nil
		})
		all := diagnostics.Of(c).OngoingIncidents()
		return len(all) == 1 && all[0].RootCause.Endpoint == "eu" && all[0].Callers.Impact == inspect.ImpactSucceeding && len(all[0].Callers.ServedBy) > 0
	})
	for _, command := range []string{"report", "incidents"} {
		status, out, errs := ctl(t, command, "-console", page)
		if text := strings.Join(strings.Fields(out), " "); status != 0 || !strings.Contains(text, "endpoint eu of search was failing; most calls succeeded: look at eu (ongoing, ") {
			t.Errorf("%s: %d, %s%s", command, status, out, errs)
		}
	}
	if _, out, errs := ctl(t, "incidents", "-json", "-console", page); out != "" || errs != "" {
		t.Errorf("-json must print only final records: %s%s", out, errs)
	}
}

// TestFinalRecordReplacesOngoing has an incident end between reading a console and reading a log.
func TestFinalRecordReplacesOngoing(t *testing.T) {
	final, _ := recorded()
	interim := final
	interim.ID, interim.Ongoing, interim.Ended = "a/ongoing", true, final.Began.Add(time.Second)
	if _, out, _ := ctl(t, "incidents", "-console", consoleOf(t, interim)+","+consoleOf(t, final)); strings.Contains(out, "ongoing") || !strings.Contains(out, "  60 ") {
		t.Error(out)
	}
}

// TestCallersInLogs checks that the endpoints which served calls are read from both formats of slog.
func TestCallersInLogs(t *testing.T) {
	for _, servedBy := range [][]string{{"us"}, {"[::1]:80"}, {"1"}, {"ap", "us"}} {
		r, _ := recorded()
		r.Summary, r.Cause = "x", inspect.CauseUnresponsive
		r.Callers = inspect.IncidentCallers{Impact: inspect.ImpactSucceeding, Succeeded: 100, ServedBy: servedBy}
		var text, json strings.Builder
		for _, h := range []slog.Handler{slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&json, nil)} {
			slog.New(h).LogAttrs(t.Context(), slog.LevelInfo, "record of an incident of an endpoint", incident.Attrs(&r)...)
		}
		for _, log := range []string{text.String(), json.String()} {
			_, out, errs := ctl(t, "incidents", write(t, []byte(log)))
			if !strings.Contains(out, "calls go to "+strings.Join(servedBy, " and ")+" and succeed") {
				t.Errorf("%s%s%s", log, out, errs)
			}
		}
	}
}
