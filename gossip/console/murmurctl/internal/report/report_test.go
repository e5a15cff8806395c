package report

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

var (
	cet   = time.FixedZone("CET", 3600)
	now   = time.Date(2026, 12, 20, 9, 0, 0, 0, cet)
	stall = time.Date(2026, 12, 15, 14, 2, 11, 0, cet)
)

const evil = `<img src=x onerror=alert(1)>`

// record is what one of several members has recorded of a stall of 40 s. The clocks of the members
// differ by seconds.
func record(member int, at time.Time, service, endpoint string, watches bool) gossip.Incident {
	skew := time.Duration(member%5-2) * time.Second
	r := gossip.Incident{
		Version: 1, ID: fmt.Sprint(member, at, service, endpoint), Member: fmt.Sprint("shop-", member), Service: service, Endpoint: endpoint,
		Shadow: watches, Began: at.Add(skew), Ended: at.Add(skew + 62*time.Second), FoundBy: inspect.SourceCluster, Decided: at.Add(skew),
		Evidence:         inspect.Evidence{Aggregator: "shop-1", State: "dim", Reporters: 12, Failures: 41, Outcomes: 60, Window: 2 * time.Second, Latency: 1200 * time.Millisecond, Baseline: 40 * time.Millisecond},
		LowestAdmitRatio: .05, Throttled: 62 * time.Second, Recovery: 20 * time.Second, Retries: inspect.RetryNone,
	}
	for i := range 60 {
		t := time.Duration(i+1) * 62 * time.Second / 60
		p := inspect.IncidentPoint{At: t, AdmitRatio: .05, Attempts: 1, Refused: 19}
		if i > 40 {
			p.AdmitRatio = float64(i-40) / 20
			p.Attempts, p.Refused = 20*p.AdmitRatio, 20*(1-p.AdmitRatio)
		} else {
			p.Failed = 1
		}
		if watches {
			p.Spared, p.Refused, p.Attempts = p.Refused, 0, 24
			if i <= 40 {
				p.Failed = 24
			}
		}
		r.Course = append(r.Course, p)
	}
	if watches {
		r.Calls = inspect.IncidentCalls{Wanted: 1240, Attempts: 1480, Failed: 1010, Retries: 240}
		r.Would = inspect.ShadowCalls{Refuse: inspect.Spared{OK: 3, Failed: 800}, Hold: inspect.Spared{OK: 1, Failed: 210}, Divert: 400}
	} else {
		r.Calls = inspect.IncidentCalls{Wanted: 1240, Attempts: 437, Failed: 42, Retries: 0, Refused: 803, Held: 12, Diverted: 300}
	}
	return r
}

// story is two weeks of a fleet of twelve, of which eight run in shadow mode.
func story() (all []gossip.Incident) {
	for m := range 12 {
		all = append(all, record(m, stall, "payments", "eu", m >= 4))
		all = append(all, record(m, stall.Add(3*time.Minute), "payments", "eu", m >= 4))
	}
	for m := range 3 {
		r := record(m, time.Date(2026, 12, 9, 23, 59, 30, 0, cet), "search", evil, true)
		r.Evidence.Reporters = 3
		all = append(all, r)
	}
	own := gossip.Incident{
		Version: 1, ID: "own", Member: "shop-7", Service: "mail", Endpoint: "smtp", Began: stall.AddDate(0, 0, 3), Ended: stall.AddDate(0, 0, 3).Add(11 * time.Second),
		FoundBy: inspect.SourceLocal, Evidence: inspect.Evidence{Failures: 10, Outcomes: 10}, LowestAdmitRatio: 1, BreakerOpen: 11 * time.Second,
		Calls: inspect.IncidentCalls{Wanted: 30, Attempts: 10, Failed: 10, Refused: 20, ByBreaker: 20},
	}
	return append(all, own)
}

// write returns the report as text, in one line, and as a page.
func write(t *testing.T, r *Report) (text, page string) {
	t.Helper()
	var a, b strings.Builder
	if err := r.Text(&a); err != nil {
		t.Fatal(err)
	}
	if err := r.Page(&b); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(a.String()), " "), b.String()
}

// TestMerge checks that the records of several members form one incident although their clocks
// differ, and that unrelated records stay separate.
func TestMerge(t *testing.T) {
	all := Groups(story())
	var got []string
	for _, x := range all {
		got = append(got, fmt.Sprintf("%s %s, %d records, %v", x.Began.Format("2 15:04:05"), x.Parts[0].Service, len(x.Parts[0].Records), x.Ended.Sub(x.Began)))
	}
	want := []string{"9 23:59:29 search, 3 records, 1m2s", "15 14:02:10 payments, 12 records, 1m2s", "15 14:05:10 payments, 12 records, 1m2s", "18 14:02:11 mail, 1 records, 11s"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestStory checks the description of what happened, and of what would have happened outside shadow
// mode.
func TestStory(t *testing.T) {
	text, page := write(t, New(now.AddDate(0, 0, -14), now, story(), []string{"of " + evil + "\x1b[2J"}))
	for _, want := range []string{
		"Incidents from 9 to 18 December 2026",
		"This report has 4 incidents, recorded by 12 replicas.",
		"The last incident began on 18 December at 14:02:11 CET: mail was failing at smtp; no downstream cause is known (11 s).",
		"the cluster would have rejected 15,257 of 23,560 first attempts. 15,200 of those failed anyway. 57 (0.4 %) succeeded",
		"Tuesday, 15 December 14:02:10 CET payments was failing at eu; no downstream cause is known (62 s). ENDPOINT ATTEMPTS FAILURES REJECTIONS RETRIES THROTTLED FOR payments / eu 13,588 8,248 3,212 1,920 62 s",
		"Detected by: the cluster. Evidence: 41 of 60 attempts failed within 2 s, successes take 1.2 s, usually 40 ms. Lowest admit ratio: 5 %. Retry mode: off. Recovery took: 20 s.",
		"Sent to another endpoint: 1,200. Retries skipped (retries off): 48.",
		"At 8 replicas in shadow mode, the cluster would have rejected 6,424 of 9,920 first attempts. 6,400 of those failed anyway.",
		"Of 1,920 retries, the cluster would have prevented 1,688, of which 8 succeeded.",
		"ENDPOINT ATTEMPTS FAILURES REJECTIONS BREAKER OPEN FOR mail / smtp 10 10 20 11 s",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Error("a name can steer the terminal")
	}
	for _, want := range []string{"24 (0.4 %) succeeded", "<polyline", html.EscapeString(evil), "Tue 15 Dec"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, bad := range []string{evil, "<script", "http://", "https://", "NaN", "Inf", "ZgotmplZ"} {
		if strings.Contains(page, bad) {
			t.Errorf("the page has %q", bad)
		}
	}
	if dir := os.Getenv("SCREENSHOTS"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, "report.html"), []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCalendar checks that only days with an incident have a row. One incident spans midnight.
func TestCalendar(t *testing.T) {
	var days []int
	for _, row := range New(now.AddDate(0, 0, -14), now, story(), nil).Calendar().Rows {
		days = append(days, row.Date.Day())
	}
	if got, want := fmt.Sprint(days), "[18 15 10 9]"; got != want {
		t.Errorf("the calendar has the days %s, want %s", got, want)
	}
}

func TestNothing(t *testing.T) {
	text, page := write(t, New(now.AddDate(0, 0, -14), now, nil, nil))
	if !strings.Contains(text, "no record of an incident") || !strings.Contains(page, "no record of an incident") || strings.Contains(page, "<table") {
		t.Errorf("without records:\n%s\n%s", text, page)
	}
}

// A page about ten thousand records can still be mailed and read.
func TestMany(t *testing.T) {
	var all []gossip.Incident
	for i := range 1000 {
		for m := range 10 {
			all = append(all, record(m, now.Add(-time.Duration(i)*20*time.Minute), "payments", "eu", true))
		}
	}
	r := New(now.AddDate(0, 0, -14), now, all, nil)
	if len(r.Groups) != 1000 {
		t.Errorf("%d incidents", len(r.Groups))
	}
	_, page := write(t, r)
	if n := strings.Count(page, "<svg"); n != maxPlotted || len(page) > 5<<20 {
		t.Errorf("%d plots in %d bytes", n, len(page))
	}
	if n := strings.Count(page, "<details open"); n != maxExpanded {
		t.Errorf("%d incidents are open", n)
	}
}

// TestAnyNumbers checks that arbitrary counts yield a report, and that all lines stay within their
// plot.
func TestAnyNumbers(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := rapid.Uint64Range(0, 1000)
		var all []gossip.Incident
		for i := range rapid.IntRange(0, 6).Draw(t, "records") {
			at := now.Add(-time.Duration(rapid.IntRange(0, 1000).Draw(t, "ago")) * time.Second)
			r := gossip.Incident{
				ID: fmt.Sprint(i), Member: fmt.Sprint(i % 3), Service: "s", Endpoint: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "endpoint"),
				Began: at, Ended: at.Add(time.Duration(rapid.IntRange(0, 100).Draw(t, "lasted")) * time.Second), Shadow: rapid.Bool().Draw(t, "shadow"),
				FoundBy:          rapid.SampledFrom([]inspect.Source{inspect.SourceLocal, inspect.SourceCluster, inspect.SourceOperator}).Draw(t, "by"),
				LowestAdmitRatio: rapid.Float64Range(0, 1).Draw(t, "phi"),
				Calls:            inspect.IncidentCalls{Wanted: n.Draw(t, "wanted"), Attempts: n.Draw(t, "attempts"), Failed: n.Draw(t, "failed"), Retries: n.Draw(t, "retries"), Refused: n.Draw(t, "refused")},
				Would:            inspect.ShadowCalls{Refuse: inspect.Spared{OK: n.Draw(t, "ok")}},
				Course:           []inspect.IncidentPoint{{At: time.Duration(rapid.IntRange(0, 200).Draw(t, "at")) * time.Second, Attempts: 3, AdmitRatio: .5}},
			}
			all = append(all, r)
		}
		r := New(now.AddDate(0, 0, -14), now, all, nil)
		records := 0
		for _, g := range r.Groups {
			x := g.Parts[0]
			records += len(x.Records)
			if len(g.Tables()) == 0 {
				t.Errorf("no table of %+v", x)
			}
			if p := x.Plot(); p != nil {
				drawn := p.Throttled
				for _, l := range p.Lines {
					drawn += " " + l.Points
				}
				for _, f := range strings.FieldsFunc(drawn, func(r rune) bool { return r == ' ' || r == ',' }) {
					if v, err := strconv.ParseFloat(f, 64); err != nil || v < 0 || v > plotWidth {
						t.Errorf("%s in a plot: %v", f, err)
					}
				}
			}
		}
		if records != len(all) {
			t.Errorf("%d of %d records are in incidents", records, len(all))
		}
	})
}

// TestStandaloneStory checks that the report about a standalone process does not attribute
// decisions to a cluster.
func TestStandaloneStory(t *testing.T) {
	r := gossip.Incident{
		Version: 1, ID: "job/1", Member: "job", Alone: true, Service: "payments", Endpoint: "eu", Began: stall, Ended: stall.Add(20 * time.Second),
		FoundBy: inspect.SourceLocal, Evidence: inspect.Evidence{State: "dim", Reporters: 1, Failures: 41, Outcomes: 60}, LowestAdmitRatio: .05, Throttled: 9 * time.Second, Retries: inspect.RetryNone,
		Calls: inspect.IncidentCalls{Wanted: 100, Attempts: 60, Failed: 41, Refused: 40},
	}
	watched := r
	watched.ID, watched.Shadow, watched.Began, watched.Ended = "job/2", true, stall.Add(time.Hour), stall.Add(time.Hour+20*time.Second)
	watched.Calls.Refused, watched.Would.Refuse = 0, inspect.Spared{OK: 4, Failed: 30}
	text, page := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r, watched}, nil))
	for _, want := range []string{
		"payments / eu 60 41 40 9 s",
		"Detected by: the replica. Evidence: 41 of 60 attempts failed.",
		"admission control would have rejected 34 of 100 first attempts.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "the cluster") || strings.Contains(page, "the cluster") {
		t.Errorf("there is no cluster:\n%s", text)
	}
}

// TestMissed has a replica in shadow mode divert calls by itself. The report says what the cluster
// would have done with them.
func TestMissed(t *testing.T) {
	watch := record(1, stall, "payments", "eu", true)
	watch.Calls = inspect.IncidentCalls{Wanted: 900, Attempts: 100, Failed: 80, Refused: 800, ByBreaker: 800}
	watch.Would = inspect.ShadowCalls{Refuse: inspect.Spared{OK: 6, Failed: 30}, Divert: 32, Miss: inspect.Missed{Sent: 50, Lost: 10}}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{watch}, nil))
	want := "They sent 60 calls to another endpoint by themselves, of which the cluster would have sent 50 to the unhealthy one and rejected the others."
	if !strings.Contains(text, want) {
		t.Errorf("the text lacks %q:\n%s", want, text)
	}
}

// TestClasses checks that the report says which calls were refused, also where some of the records
// come from a release without classes.
func TestClasses(t *testing.T) {
	follow, old, watch := record(0, stall, "payments", "eu", false), record(1, stall, "payments", "eu", false), record(2, stall, "payments", "eu", true)
	follow.Calls.ByClass, follow.Calls.Denied = inspect.ClassCounts{Critical: 3, Sheddable: 800}, 1
	watch.Would.ByClass = inspect.ClassCounts{Critical: 2, SheddablePlus: 1, Sheddable: 800}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{follow, old, watch}, nil))
	for _, want := range []string{"Rejections by class: 800 sheddable.", "The rejections would have included 800 sheddable, 1 sheddable-plus.", "Retries skipped (no budget): 1."} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

// TestShadowReplicasReject checks that the report shows what replicas in shadow mode have rejected
// by themselves.
func TestShadowReplicasReject(t *testing.T) {
	r := record(1, stall, "payments", "eu", true)
	r.FoundBy, r.Decided, r.Would, r.LowestAdmitRatio, r.Throttled, r.Retries = inspect.SourceLocal, time.Time{}, inspect.ShadowCalls{}, 1, 0, inspect.RetryAll
	r.Evidence.Aggregator, r.Evidence.Reporters = "", 1
	r.Calls.Refused, r.Calls.ByBreaker = 120, 20
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil))
	for _, want := range []string{
		"the cluster would have rejected 0 of 1,240 first attempts.",
		"The replicas themselves rejected 120 first attempts.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

// TestAdviceIsNoFact checks that the report does not present the cluster's advice as a restriction that applied.
func TestAdviceIsNoFact(t *testing.T) {
	for _, shadow := range []bool{false, true} {
		r := record(1, stall, "payments", "eu", shadow)
		r.Ejected = time.Minute
		text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil))
		for _, field := range []string{"THROTTLED FOR", "EJECTED FOR", "Lowest admit ratio", "Retry mode", "Recovery took"} {
			if strings.Contains(text, field) == shadow {
				t.Errorf("shadow mode is %v, and the text is wrong about %q:\n%s", shadow, field, text)
			}
		}
	}
}

func TestRejecters(t *testing.T) {
	old := record(1, stall, "payments", "eu", false)
	overridden, tripped, watching := old, old, old
	overridden.Summary, overridden.DecidedBy = "eu is drained", inspect.SourceOperator
	tripped.Member, tripped.Calls.ByBreaker = "shop-2", old.Calls.Refused
	watching.Shadow = true
	for want, records := range map[string][]gossip.Incident{
		"the cluster": {old}, "an operator": {overridden}, "the replica": {watching}, "the cluster, the replica": {old, tripped},
	} {
		if facts := Groups(records)[0].Facts(); !slices.Contains(facts, Field{"Rejected mainly by", want}) {
			t.Errorf("the facts do not name %s: %v", want, facts)
		}
	}
}

// TestSwitchedOff has an operator switch the cluster off in the middle of an incident. A replica's record then has a detail for each part.
func TestSwitchedOff(t *testing.T) {
	before, after := record(1, stall, "payments", "eu", false), record(1, stall.Add(62*time.Second), "payments", "eu", true)
	before.Details = []gossip.Incident{after}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{causedBy("payments", "shop", before)}, nil))
	for _, want := range []string{
		"This report has 1 incident, recorded by 1 replica.",
		"payments / eu 1,917 1,052 803 240 62 s",
		"At 1 replica in shadow mode, the cluster would have rejected 803 of 1,240 first attempts.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

// TestWithoutShadowMode checks that a report does not mention shadow mode unless a replica has used it.
func TestWithoutShadowMode(t *testing.T) {
	text, page := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{record(1, stall, "payments", "eu", false)}, nil))
	if all := strings.ToLower(text + page); strings.Contains(all, "shadow") || strings.Contains(all, "would") {
		t.Error(all)
	}
}

// TestNegligibleLatency checks that the report omits latency differences that are too small to
// notice.
func TestNegligibleLatency(t *testing.T) {
	r := record(1, stall, "payments", "eu", false)
	r.Evidence.Latency, r.Evidence.Baseline = 900*time.Microsecond, 300*time.Microsecond
	if text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil)); strings.Contains(text, "successes take") {
		t.Error(text)
	}
}
