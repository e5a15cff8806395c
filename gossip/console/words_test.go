package console_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// evaluate is a module for Node.js. It reads the page's modules and the input from standard input.
const evaluate = `
const { words, statusModule, causesModule, input } = JSON.parse(await new Response(process.stdin).text())
const url = (source) => "data:text/javascript," + encodeURIComponent(source)
const say = await import(url(words))
const load = (source) => import(url(source.replace('"./words.js"', () => JSON.stringify(url(words)))))
const [status, causes] = [await load(statusModule), await load(causesModule)]
console.log(JSON.stringify(%s))`

// say describes endpoints in the words of the page.
const say = `Object.fromEntries(input.map((e) =>
  [e.name, [say.condition(e), say.share(say.admitted(e)), say.retries(e), say.pushback(e, 0)].join("; ")]))`

// TestRestrictionsAtFullAdmitRatio checks that the JSON and the page show an endpoint's
// restrictions even if its admit ratio is 1.
func TestRestrictionsAtFullAdmitRatio(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testRestrictionsAtFullAdmitRatio)
}

func testRestrictionsAtFullAdmitRatio(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/endpoints"
	b := breaker.New("broken", breaker.Config{Service: "svc", Cluster: m, ConsecutiveFailures: 1})
	_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })

	var all []endpoint
	clustertest.WithAdvice(upstream.Resolve(m, "svc"), map[string]model.Advice{
		"well":    {AdmitRatio: model.AdmitAll},
		"off":     {AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster},
		"limited": {AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster},
		"asked":   {AdmitRatio: model.AdmitAll, PushbackUntil: clock.Now() + time.Hour},
	}, func() { all = read[[]endpoint](t, at) })
	for _, e := range all {
		retries := map[string]string{"off": "none", "limited": "ratio", "broken": "none"}[e.Name]
		if retries == "" {
			retries = "all"
		}
		if e.AdmitRatio != 1 || e.Retries != retries || (e.Pushback > 0) != (e.Name == "asked") || (e.Breaker == "open") != (e.Name == "broken") {
			t.Errorf("%+v", e.Endpoint)
		}
	}

	if got, want := inWords(t, say, all), map[string]string{
		"well":    "; 100 %; allowed; none",
		"off":     "overloaded, retries off; 100 %; off; none",
		"limited": "retries limited; 100 %; limited; none",
		"asked":   "retries paused; 100 %; allowed; retries wait 1 h",
		"broken":  "failing, breaker open, retries off; 0 %; off; none",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestConcurrencyLimitInWords checks how the page describes an endpoint that this member throttles.
func TestConcurrencyLimitInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, `({text: [say.condition(input), say.inFlight(input), say.explanation(input, 0, 0)].join("; ")})`, diagnostics.Endpoint{
		Opinion: diagnostics.Opinion{AdmitRatio: .6, Retries: "all"}, State: "dimmed", Cause: inspect.CauseOverloaded, Limit: 12, InFlight: 11, Breaker: "closed", DecidedBy: "local",
	})
	if want := "overloaded, throttled to 60 %; 11, limit 12; Decided by this member: its concurrency limit is 12."; got["text"] != want {
		t.Errorf("the page says %q, want %q", got["text"], want)
	}
}

// sayAvoided describes ejected endpoints, and the decisions about them, in the words of the page.
const sayAvoided = `({
  ...Object.fromEntries(input.endpoints.map((e) => [e.name, say.condition(e) + (e.avoided ? ": " + say.ejection({ ...e.avoided, age: 42e9 }, 0) : "")])),
  ...Object.fromEntries(input.decisions.map((d) => [d.endpoint, say.decided(d) + ", " + say.reason(d)])),
})`

// TestEjection checks that the JSON and the page show which endpoint is ejected, why, since when
// and on whose evidence, and which one has a lower weight. An ejection does not replace the
// endpoint's last decision.
func TestEjection(t *testing.T) {
	nettest.OnLoopback(t, testEjection)
}

func testEjection(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/"
	s := upstream.Resolve(m, "svc")
	s.Endpoint("alone").Join(nil).SetEjectionFunc(func(time.Duration) model.Avoidance {
		return model.Avoidance{Share: .95, Fault: inspect.FaultSlow, Source: inspect.SourceLocal, Age: time.Minute}
	})
	s.Endpoint("slower").Join(nil).SetWeightFunc(func() model.Part { return .62 })
	s.Log().Add(model.Decision{Endpoint: "led", State: "closed", AdmitRatio: 1, At: time.Now()})
	why := inspect.Evidence{Aggregator: "web-1", Reporters: 5, Failures: 3, Outcomes: 4}
	var all []endpoint
	var text string
	clustertest.WithAdvice(s, map[string]model.Advice{
		"well":   {AdmitRatio: model.AdmitAll},
		"slower": {AdmitRatio: model.AdmitAll},
		"led":    {AdmitRatio: model.AdmitAll, Eject: model.RatioOf(.99), Fault: inspect.FaultHangs, Ejection: &model.Ejection{EjectedOn: why, EjectedAt: clock.Now() - time.Minute}},
	}, func() {
		all = read[[]endpoint](t, at+"endpoints")
		_, text = get(t, at+"endpoints")
	})
	if strings.Count(text, `"avoided":{"share":0.9`) != 2 || !strings.Contains(text, `"fault":"hangs","source":"cluster","age":6`) {
		t.Errorf("as JSON: %s", text)
	}
	if strings.Count(text, `"part":`) != 1 || !strings.Contains(text, `"part":0.62`) {
		t.Errorf("as JSON: %s", text)
	}
	for _, e := range all {
		if e.Name == "led" && (e.Last == nil || e.Last.Ejection != nil) {
			t.Errorf("the last decision is %+v", e.Last)
		}
	}
	s.Endpoint("led").Publish(model.Advice{AdmitRatio: model.AdmitAll})
	log := diagnostics.Of(m).Decisions(100)
	ceased := slices.IndexFunc(log, func(d diagnostics.Decision) bool { return d.Ejection != nil && d.Ejection.Share == 0 })
	began := slices.IndexFunc(log, func(d diagnostics.Decision) bool { return d.Ejection != nil && d.Ejection.Share > 0 })
	if ceased < 0 || began < ceased {
		t.Fatalf("decisions, the newest first: %+v", log)
	}
	log[began].Endpoint, log[ceased].Endpoint = "it begins", "it ends"
	if got, want := inWords(t, sayAvoided, map[string]any{"endpoints": all, "decisions": []diagnostics.Decision{log[began], log[ceased]}}), map[string]string{
		"well":      "",
		"led":       "unresponsive, ejected: Ejected by the cluster 42 s ago: 3 of 4 attempts failed; seen by 5 members. 99 % of its calls go to other endpoints.",
		"alone":     "slow, ejected: Ejected by this member 42 s ago. 95 % of its calls go to other endpoints.",
		"slower":    "",
		"it begins": "ejected: unresponsive, 3 of 4 attempts failed; seen by 5 members",
		"it ends":   "no longer ejected, after 60 s",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestLatencyInWords checks that the page does not show a latency of 0 ms for an endpoint without
// successes.
func TestLatencyInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, `Object.fromEntries(input.map((e) => [e.name, say.latency(e)]))`, []diagnostics.Endpoint{
		{Name: "new"}, {Name: "well", Speed: model.Speed{Lately: 13 * time.Millisecond, Usually: 12 * time.Millisecond}},
		{Name: "hangs", Speed: model.Speed{Usually: 12 * time.Millisecond}},
	})
	if want := map[string]string{"new": "not known yet", "well": "13 ms, usually 12 ms", "hangs": "usually 12 ms"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// sayKinds describes the kinds of overrides in the words of the page.
const sayKinds = `Object.fromEntries(input.map((o) => [o.id, say.kind(o)]))`

// TestKindsInWords checks that the page marks an override that this member does not obey.
func TestKindsInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, sayKinds, []map[string]string{
		{"id": "1", "kind": "drain"}, {"id": "2", "kind": "kind-7"},
	})
	if want := map[string]string{"1": "drain", "2": "kind-7, not obeyed by this member"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// inWords evaluates a JavaScript expression over an input. In the expression, the modules
// words.js, status.js and causes.js of the page are called say, status and causes.
func inWords(t testing.TB, expression string, input any) map[string]string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("there is no Node.js; CI must install version 26")
		}
		t.Skip("the words of the page can only be tested with Node.js, which is not installed; install version 26")
	}
	source := func(name string) string {
		text, err := os.ReadFile(filepath.Join("web", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	text, err := json.Marshal(map[string]any{"words": source("words.js"), "statusModule": source("status.js"), "causesModule": source("causes.js"), "input": input})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", fmt.Sprintf(evaluate, expression))
	cmd.Stdin, cmd.Stderr = bytes.NewReader(text), os.Stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	said := map[string]string{}
	decode(t, string(output), &said)
	return said
}

// TestClassesInWords checks how the page says which classes of calls may go, and which were refused.
func TestClassesInWords(t *testing.T) {
	t.Parallel()
	refused := inspect.ClassCounts{Critical: 200, Sheddable: 9100}
	e := diagnostics.Endpoint{Classes: model.ClassShares{CriticalPlus: 1, Critical: .5}}
	got := inWords(t, `({goes: say.classes(input.endpoint.classes), refused: say.byClass(input.refused), usual: say.classes(undefined)})`, map[string]any{"endpoint": e, "refused": refused})
	if want := map[string]string{
		"goes": "critical-plus 100 %, critical 50 %, sheddable-plus 0 %, sheddable 0 %", "refused": "9,100 sheddable", "usual": "",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestShortSpans checks that no positive duration is shown as zero.
func TestShortSpans(t *testing.T) {
	t.Parallel()
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, ns]) => [k, say.span(ns)]))`, map[string]time.Duration{
		"none": 0, "short": 400 * time.Microsecond, "longer": 1200 * time.Microsecond,
	})
	if want := map[string]string{"none": "0 ms", "short": "under 1 ms", "longer": "1 ms"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestClocksInWords checks that the page says when this member's clock is off.
func TestClocksInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, h]) => [k, say.clocks(h)]))`, map[string]diagnostics.Health{
		"none": {}, "slow": {ClockBehind: 150 * time.Second}, "fast": {ClockBehind: -time.Minute}, "fine": {ClockBehind: -20 * time.Second},
	})
	const so = " of most others, so it may reject overrides, or end them too early or too late"
	if want := map[string]string{
		"none": "", "fine": "", "slow": "the clock of this member's host is 2 min 30 s behind those" + so, "fast": "the clock of this member's host is 60 s ahead of those" + so,
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestBidiControls checks that a name or a reason cannot reverse the direction of the text after
// it, and that all text on the page is sanitized.
func TestBidiControls(t *testing.T) {
	t.Parallel()
	got := inWords(t, `({name: say.plain(input)})`, "pay\u202estnem\u2066 \u200f<b>")
	if want := "pay\uFFFDstnem\uFFFD \uFFFD<b>"; got["name"] != want {
		t.Errorf("the page says %q, want %q", got["name"], want)
	}
	files, err := filepath.Glob("web/*.js")
	if err != nil || len(files) < 5 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "innerHTML") || strings.Contains(line, ".textContent = ") && !strings.Contains(line, "el.textContent = ") && filepath.Base(file) != "plots.js" { // which writes numbers
				t.Errorf("%s writes text past set and make: %s", file, line)
			}
		}
	}
}

// TestEvidenceInWords checks that the page words evidence as errors and the log do. It builds the
// text itself, because it lets ages grow between two snapshots.
func TestEvidenceInWords(t *testing.T) {
	t.Parallel()
	for _, e := range []inspect.Evidence{{Failures: 41, Outcomes: 60}, {Failures: 41, TimedOut: 40, Outcomes: 60}} {
		if got := inWords(t, `({why: say.why(input)})`, e)["why"]; got != e.String() {
			t.Errorf("the page says %q, and errors say %q", got, e.String())
		}
	}
}

// TestSharedBreakerInWords checks that the list of decisions, like the line of the service, calls
// an open shared breaker open, although its admit ratio is above 0 because of the probes.
func TestSharedBreakerInWords(t *testing.T) {
	t.Parallel()
	state := map[string]any{"source": "cluster", "state": "dimmed", "phi": .0625, "retries": "none", "shared_breaker": true}
	got := inWords(t, `{ decision: say.decided(input), breaker: say.breaker(input) }`, state)
	if want := map[string]string{"decision": "shared breaker open, retries off", "breaker": "open"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestMissingMembersInWords checks that the page names the missing members, and counts those that
// the snapshot does not list.
func TestMissingMembersInWords(t *testing.T) {
	t.Parallel()
	named := []diagnostics.Member{{Name: "web-0123456789abcdef", Addr: "10.0.0.1:7960"}, {Name: "cart-1", Addr: "10.0.0.2:7960"}}
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, h]) => [k, say.missing(h)]))`, map[string]diagnostics.Health{
		"few": {Missing: 2, MissingMembers: named}, "many": {Missing: 20, MissingMembers: named},
	})
	const both = "web-0123… (10.0.0.1:7960), cart-1 (10.0.0.2:7960)"
	if want := map[string]string{"few": both, "many": both + " and 18 more"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestEndedOverrideInWords checks that the page does not present an override that has ended as being in
// force. An active/passive group stays where the override has moved it.
func TestEndedOverrideInWords(t *testing.T) {
	t.Parallel()
	const describe = `Object.fromEntries(Object.entries(input.overrides).map(([name, overrides]) => {
  const routing = overrides.find((o) => o.service === "db" && o.endpoint)
  const endpoints = [{ service: "db", state: "closed", retries: "all", routing }]
  const [v] = status.services({ services: [input.service], active: [input.active], overrides, endpoints, budgets: [], queues: [], health: {} })
  const notice = say.active(v.active, v.overrideEnded).replace(/ since .*, because/, ", because")
  return [name, notice + " Decided by " + status.row(v)[status.columns.indexOf("Decided by")][0]]
}))`
	got := inWords(t, describe, map[string]any{
		"service": inspect.Service{Service: "db", Impact: inspect.ImpactSucceeding, Summary: "db is healthy", Serving: []string{"b"}},
		"active": model.Active{
			Service: "db", Endpoint: "b", Previous: "a", Endpoints: []string{"a", "b"}, Epoch: 1, Reason: inspect.SwitchOverride, Source: inspect.SourceOperator,
		},
		"overrides": map[string][]inspect.Override{
			"prefer":    {{Kind: inspect.Prefer, Service: "db", Endpoint: "b"}},
			"drain":     {{Kind: inspect.Drain, Service: "db", Endpoint: "a"}},
			"revoked":   {},
			"unrelated": {{Kind: inspect.Drain, Service: "cart", Endpoint: "a"}, {Kind: inspect.RetriesOff, Service: "db"}},
		},
	})
	const (
		moved   = "All calls go to b, because an override moved them there (decided by an operator, epoch 1). "
		inForce = moved + "Passive: a. Decided by an operator"
		ended   = moved + "That override has ended, which does not move the calls back. Passive: a. Decided by –"
	)
	if want := map[string]string{"prefer": inForce, "drain": inForce, "revoked": ended, "unrelated": ended}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}

	ramp := model.Decision{Override: &inspect.Override{Kind: inspect.ForceOpen, Author: "ada", Reason: "a bad deploy", Revoked: true}}
	if got, want := inWords(t, `({text: say.reason(input)})`, ramp)["text"], "traffic is restored gradually after the end of force-open by ada"; got != want {
		t.Errorf("the decision says %q, want %q", got, want)
	}
}

// TestIncidentDurations checks each form of a duration, and that the page has the same words as murmurctl.
func TestIncidentDurations(t *testing.T) {
	t.Parallel()
	began := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	at := func(seconds float64) time.Time { return began.Add(time.Duration(seconds * 1e9)) }
	pod := inspect.RootCause{Kind: inspect.CulpritEndpoint, Endpoint: "pod"}
	records := map[string]inspect.Incident{
		"under 1 s":                    {Ended: at(0.2)},
		"3 s":                          {Ended: at(2.5)},
		"30 s":                         {Ended: at(30), Cleared: at(34)},
		"2 min":                        {Ended: at(119.6)},
		"2 min 28 s":                   {Ended: at(148)},
		"59 min 59 s":                  {Ended: at(3599)},
		"1 h":                          {Ended: at(3599.999)},
		"2 h 29 min":                   {Ended: at(149 * 60)},
		"1 h 1 min":                    {Ended: at(3660), Cleared: at(3670), RootCause: pod},
		"10 s to 48 s":                 {Ended: at(10), Cleared: at(48), RootCause: pod},
		"11 s to 48 s":                 {Ended: at(11), Cleared: at(48), LowerBound: true},
		"12 s":                         {Ended: at(12), Cleared: at(12.3), RootCause: pod},
		"up to 48 s":                   {Ended: began, Cleared: at(48), RootCause: pod},
		"at least 3 s":                 {Ended: at(3), LowerBound: true, RootCause: pod},
		"at least 17 s":                {Ended: at(17), Cleared: at(48), Cut: true},
		"end not seen, shown for 20 s": {Ended: began, Cleared: at(20), Cut: true},
		"end not seen":                 {Ended: began, LowerBound: true},
		"ongoing, 2 min 28 s so far":   {Ended: at(148), Cut: true, Ongoing: true},
	}
	for want, r := range records {
		r.Began = began
		records[want] = r
	}
	page := inWords(t, `Object.fromEntries(Object.entries(input).map(([want, r]) => [want, say.lasted(r)]))`, records)
	for want, r := range records {
		if got := r.Lasted(); got != want || page[want] != want {
			t.Errorf("murmurctl says %q and the page %q, want %q", got, page[want], want)
		}
	}
}

// TestIncidentPanel checks the tables and fields of an incident. They have no empty columns, and no zeros for a
// fault that has affected only other members.
func TestIncidentPanel(t *testing.T) {
	t.Parallel()
	bystander := inspect.Incident{Member: "web-1", Service: "db", LowestAdmitRatio: 1, RootCause: inspect.RootCause{Kind: inspect.CulpritService}}
	open := bystander
	open.Endpoint, open.BreakerOpen = "a", 30*time.Second
	open.Calls = inspect.IncidentCalls{Wanted: 354, Refused: 344, Attempts: 10, Failed: 10}
	open.Callers = inspect.IncidentCallers{Failed: 354, Rejected: 344}
	tiers := open
	tiers.Details = []inspect.Incident{
		{Service: "db", Endpoint: "b", Callers: open.Callers, Ejected: time.Minute, Override: "drain by ada"},
		{Service: "cart", Callers: inspect.IncidentCallers{Succeeded: 7, Failed: 2}},
	}
	old := inspect.Incident{
		Member: "web-1", Service: "db", Endpoint: "a", Shadow: true, FoundBy: inspect.SourceCluster, LowestAdmitRatio: .05, Retries: inspect.RetryNone,
		Evidence: inspect.Evidence{Failures: 2, Outcomes: 3}, Because: []inspect.Blame{{Services: []string{"disk"}, Responses: 4}},
		Calls: inspect.IncidentCalls{Attempts: 9, Failed: 8}, Would: inspect.ShadowCalls{Refuse: inspect.Spared{OK: 1, Failed: 5}},
	}
	old.Throttled, old.Ejected = time.Minute, time.Minute
	obeyed := old
	obeyed.Shadow, obeyed.Evidence, obeyed.Because = false, inspect.Evidence{}, nil
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, r]) =>
  [k, [say.coverage(r), ...say.serviceTable(r), ...say.endpointTable(r), ...say.endpointFacts(r), say.shadow(r)].filter(Boolean).join(" | ")]))`,
		map[string]inspect.Incident{"bystander": bystander, "open": open, "tiers": tiers, "old": old, "obeyed": obeyed})
	const (
		own   = "Only the calls of web-1 are counted here. | "
		calls = own + "Calls to,Succeeded,Failed,Of these not sent | db,0,354,344 | "
		facts = " | Most affected,db / a | Detected by,the member"
	)
	for name, want := range map[string]string{
		"bystander": "Each member counts only its own calls, and this record of web-1 has none.",
		"open":      calls + "Endpoint,Attempts,Failures,Rejections,Breaker open for | db / a,10,10,344,30 s" + facts,
		"tiers": calls + "cart,7,2,– | Endpoint,Attempts,Failures,Rejections,Breaker open for,Ejected for,Override | " +
			"db / a,10,10,344,30 s,–,– | db / b,–,–,–,–,60 s,drain by ada" + facts,
		"obeyed": own + "Endpoint,Attempts,Failures,Throttled for,Ejected for | db / a,9,8,60 s,60 s | Most affected,db / a | " +
			"Detected by,the cluster | Lowest admit ratio,5 % | Retry mode,off",
		"old": own + "Endpoint,Attempts,Failures | db / a,9,8 | Most affected,db / a | Detected by,the cluster | Evidence,2 of 3 attempts failed | " +
			"Failed responses name,disk (4) | " +
			"The member was in shadow mode. The cluster would have rejected 6 first attempts: 5 of them failed anyway, and 1 succeeded.",
	} {
		if got[name] != want {
			t.Errorf("%s: the page says\n%s, want\n%s", name, got[name], want)
		}
	}
}
