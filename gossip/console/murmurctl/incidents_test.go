package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// recorded is what two members have recorded of one incident, an hour ago.
func recorded() (a, b gossip.Incident) {
	began := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
	a = gossip.Incident{
		Version: 1, ID: "a/1", Member: "a", Service: "payments", Endpoint: "eu\x1b[2J", Shadow: true, Began: began, Ended: began.Add(time.Minute),
		FoundBy: inspect.SourceCluster, Decided: began, Evidence: inspect.Evidence{Aggregator: "b", Reporters: 2, Failures: 41, Outcomes: 60}, LowestAdmitRatio: .25,
		Calls: inspect.IncidentCalls{Wanted: 100, Attempts: 120, Failed: 80, Retries: 20}, Would: inspect.ShadowCalls{Refuse: inspect.Spared{OK: 1, Failed: 59}},
	}
	b = a
	b.ID, b.Member, b.Began = "b/1", "b", began.Add(2*time.Second)
	return a, b
}

// consoleOf serves the records as a member's console does.
func consoleOf(t *testing.T, all ...gossip.Incident) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/debug/api/v1/incidents" || r.URL.Query().Get("courses") != "true" {
			http.NotFound(w, r)
			return
		}
		if err := json.NewEncoder(w).Encode(all); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL + "/debug/"
}

// Records come from several consoles, and from logs, and are the same incident.
func TestIncidentsFromEverywhere(t *testing.T) {
	a, b := recorded()
	pages := consoleOf(t, a) + "," + consoleOf(t, a, b)
	status, out, errs := ctl(t, "incidents", "-console", pages)
	if status != 0 || errs != "" || strings.Count(out, "\n") != 2 || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), " - - 0 120 2 payments was failing at eu\uFFFD[2J; no downstream cause is known (58 s)") || strings.Contains(out, "\x1b") {
		t.Errorf("%d, %s%s", status, out, errs)
	}
	if _, out, _ := ctl(t, "incidents", "-console", pages, "-service", "search"); !strings.Contains(out, "no record") || !strings.Contains(out, "not over yet") {
		t.Errorf("of another service: %s", out)
	}

	bad := a
	bad.ID, bad.Endpoint, bad.Ejected, bad.Fault = "a/2", "10.0.0.7:80", time.Minute, inspect.FaultHangs
	if _, out, _ := ctl(t, "incidents", "-console", consoleOf(t, bad)); !strings.HasSuffix(out, "  payments was unresponsive on 1 pod: look at 10.0.0.7:80 (60 s)\n") {
		t.Errorf("of a bad pod: %s", out)
	}

	// What -json prints can be read again, compressed or not.
	_, lines, _ := ctl(t, "incidents", "-json", "-console", pages)
	if strings.Count(lines, "\n") != 2 {
		t.Fatalf("two records are\n%s", lines)
	}
	dir := t.TempDir()
	plain, packed, page := filepath.Join(dir, "a.jsonl"), filepath.Join(dir, "b.jsonl.gz"), filepath.Join(dir, "report.html")
	var z bytes.Buffer
	w := gzip.NewWriter(&z)
	_, _ = w.Write([]byte(lines))
	_ = w.Close()
	for file, content := range map[string][]byte{plain: []byte(lines[:len(lines)-20]), packed: z.Bytes()} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	status, out, errs = ctl(t, "report", "-html", page, plain, packed)
	for _, want := range []string{"This report has 1 incident, recorded by 2 replicas", "rejected 120 of 200 first attempts", "cannot be read: 1; the first is " + plain} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("the report lacks %q: %d, %s%s", want, status, out, errs)
		}
	}
	if html, err := os.ReadFile(page); err != nil || !bytes.Contains(html, []byte("</html>")) {
		t.Errorf("the page: %v", err)
	}
}

// TestGaps checks that an unreachable console yields a note, or an error if it is the only input.
func TestGaps(t *testing.T) {
	a, _ := recorded()
	gone := httptest.NewServer(http.NotFoundHandler())
	defer gone.Close()
	status, out, _ := ctl(t, "report", "-console", consoleOf(t, a)+","+gone.URL)
	if status != 0 || !strings.Contains(out, "not complete: "+gone.URL) {
		t.Errorf("%d, %s", status, out)
	}
	if status, out, errs := ctl(t, "report", "-console", gone.URL); status != 1 || out != "" || !strings.Contains(errs, "404") {
		t.Errorf("%d, %s%s", status, out, errs)
	}
	if status, _, errs := ctl(t, "report", filepath.Join(t.TempDir(), "nothing.log")); status != 1 || !strings.Contains(errs, "nothing.log") {
		t.Errorf("%d, %s", status, errs)
	}
	old, _ := recorded()
	old.Began, old.Ended = old.Began.AddDate(0, 0, -20), old.Ended.AddDate(0, 0, -20)
	if _, out, _ := ctl(t, "report", "-console", consoleOf(t, old)); !strings.Contains(out, "over 14 days old, and left out: 1") {
		t.Errorf("an old record: %s", out)
	}
	if _, out, _ := ctl(t, "report", "-days", "30", "-console", consoleOf(t, old)); !strings.Contains(out, "payments was failing at eu") {
		t.Errorf("in thirty days: %s", out)
	}
}

func TestTooLongLineIsNoted(t *testing.T) {
	log := write(t, []byte("a line\n"+strings.Repeat("x", 65<<20)))
	for _, command := range []string{"incidents", "report"} {
		_, out, errs := ctl(t, command, log)
		if all := strings.Join(strings.Fields(out+errs), " "); !strings.Contains(all, "too long (over 64 MB)") || !strings.Contains(all, "line 2") {
			t.Errorf("%s: %s", command, all)
		}
	}
}

// TestNoRecords checks that a log with warnings but no records is not reported as free of
// incidents.
func TestNoRecords(t *testing.T) {
	log := write(t, []byte("level=WARN msg=\"gossip: the cluster lets only part of the calls to an endpoint through\" service=payments\n"))
	if status, out, errs := ctl(t, "incidents", log); status != 0 || !strings.Contains(errs, "lines that report problems with endpoints: 1, but no record") {
		t.Errorf("%d, %s%s", status, out, errs)
	}
}

// TestIncidentsAtBystander checks that a member whose calls were not affected prints no counts.
func TestIncidentsAtBystander(t *testing.T) {
	a, _ := recorded()
	r := gossip.Incident{
		Version: 1, ID: "batch-1/1", Member: "batch-1", Service: "bank", Began: a.Began, Ended: a.Began.Add(148 * time.Second), LowerBound: true,
		RootCause: inspect.RootCause{Kind: inspect.CulpritService, Service: "bank", LookAt: "bank", Affected: []string{"orders"}},
	}
	_, out, errs := ctl(t, "incidents", "-console", consoleOf(t, r))
	text := strings.Join(strings.Fields(out+errs), " ")
	zone, _ := a.Began.Local().Zone()
	for _, want := range []string{zone + " - - - - bank was failing", "(at least 2 min 28 s)", "only the calls of batch-1", "for the calls of orders"} {
		if !strings.Contains(text, want) {
			t.Errorf("the output lacks %q:\n%s%s", want, out, errs)
		}
	}
}

// TestRangeFromLogs checks that a duration is the same range whichever format holds the record.
func TestRangeFromLogs(t *testing.T) {
	r, _ := recorded()
	r.Endpoint, r.Shadow, r.Would = "eu", false, inspect.ShadowCalls{}
	r.Recovered, r.Cleared = r.Ended, r.Ended.Add(30*time.Second)
	r.Callers = inspect.IncidentCallers{Impact: inspect.ImpactSucceeding, Succeeded: 97, Failed: 3}
	r.RootCause = inspect.RootCause{Kind: inspect.CulpritEndpoint, Service: "payments", Endpoint: "eu", LookAt: "eu", Since: r.Began}
	var text, lines strings.Builder
	for _, h := range []slog.Handler{slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&lines, nil)} {
		slog.New(h).LogAttrs(t.Context(), slog.LevelInfo, "record of an incident of an endpoint", incident.Attrs(&r)...)
	}
	for _, input := range []string{write(t, []byte(text.String())), write(t, []byte(lines.String())), consoleOf(t, r)} {
		_, out, errs := ctl(t, "incidents", input)
		if want := " 97 3 0 1 endpoint eu of payments was failing; most calls succeeded: look at eu (60 s to 90 s)"; !strings.HasSuffix(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("the output lacks %q:\n%s%s", want, out, errs)
		}
	}
}
