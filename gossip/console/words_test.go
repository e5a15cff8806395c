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

// TestEjectionIncidentInWords checks how the page describes an incident in which a pod was ejected.
func TestEjectionIncidentInWords(t *testing.T) {
	t.Parallel()
	r := gossip.Incident{
		Member: "web-2", FoundBy: inspect.SourceCluster, Decided: time.Now(), Evidence: inspect.Evidence{Aggregator: "web-1", Failures: 2, Outcomes: 2, Reporters: 4},
		LowestAdmitRatio: 1, Retries: inspect.RetryRatio, Ejected: time.Minute, Fault: inspect.FaultFails, Calls: inspect.IncidentCalls{Wanted: 9, Attempts: 9, Failed: 8},
	}
	alone := r
	alone.FoundBy, alone.Decided, alone.Evidence, alone.Fault = inspect.SourceLocal, time.Time{}, inspect.Evidence{State: "closed"}, inspect.FaultHangs
	got := inWords(t, `Object.fromEntries(input.map((r) => [r.found_by, say.worst(r) + ", found by " + say.finder(r) + ": " + say.story(r)]))`, []gossip.Incident{r, alone})
	const rest = " The endpoint was ejected for 60 s. The endpoint got 9 attempts, and 8 of them failed."
	if want := map[string]string{
		"cluster": "ejected: failing, found by the cluster: Only the calls of web-2 are counted here. The cluster's evidence: 2 of 2 attempts failed; seen by 4 members." + rest,
		"local":   "ejected: unresponsive, found by the member: Only the calls of web-2 are counted here. The member decided by itself." + rest,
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
	var r gossip.Incident
	r.Calls.Refused, r.Calls.ByClass = 9300, inspect.ClassCounts{Critical: 200, Sheddable: 9100}
	e := diagnostics.Endpoint{Classes: model.ClassShares{CriticalPlus: 1, Critical: .5}}
	got := inWords(t, `({goes: say.classes(input.endpoint.classes), refused: say.refused(input.incident), usual: say.classes(undefined)})`, map[string]any{"endpoint": e, "incident": r})
	if want := map[string]string{
		"goes": "critical-plus 100 %, critical 50 %, sheddable-plus 0 %, sheddable 0 %", "refused": "9,300 (9,100 sheddable)", "usual": "",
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
  const [v] = status.services({ services: [input.service], active: [input.active], overrides, endpoints: [], budgets: [], queues: [], health: {} })
  const notice = status.notice(v, 0, 0).at(-1).replace(/ since .*, because/, ", because")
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

// TestIncidentDurations checks that a duration has its seconds up to an hour, and is marked if it is a
// lower bound.
func TestIncidentDurations(t *testing.T) {
	t.Parallel()
	began := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	after := began.Add
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([want, r]) => [want, say.lasted(r)]))`, map[string]inspect.Incident{
		"83 s":                       {Began: began, Ended: after(83 * time.Second)},
		"2 min":                      {Began: began, Ended: after(119600 * time.Millisecond)},
		"2 min 28 s":                 {Began: began, Ended: after(148 * time.Second)},
		"59 min 59 s":                {Began: began, Ended: after(time.Hour - time.Second)},
		"1 h":                        {Began: began, Ended: after(time.Hour - time.Millisecond)},
		"2 h 29 min":                 {Began: began, Ended: after(149 * time.Minute)},
		"at least 3.0 s":             {Began: began, Ended: after(3 * time.Second), LowerBound: true},
		"at least 17 s":              {Began: began, Ended: after(17 * time.Second), Cut: true},
		"ongoing, 2 min 28 s so far": {Began: began, Ended: after(148 * time.Second), LowerBound: true, Ongoing: true},
	})
	if len(got) != 9 {
		t.Fatalf("the page says %q", got)
	}
	for want, text := range got {
		if text != want {
			t.Errorf("the page says %q, want %q", text, want)
		}
	}
}

// TestWhoseCallsAreCounted checks that an incident names the member whose calls it counts, and shows no
// zeros for a fault that has affected only other members.
func TestWhoseCallsAreCounted(t *testing.T) {
	t.Parallel()
	bystander := inspect.Incident{Member: "web-1", Service: "db", RootCause: inspect.RootCause{Kind: inspect.CulpritService, Says: "db was failing"}}
	bystander.FoundBy = inspect.SourceCluster
	spared := bystander
	spared.Calls = inspect.IncidentCalls{Wanted: 12, Attempts: 12}
	spared.Callers = inspect.IncidentCallers{Succeeded: 12}
	affected := bystander
	affected.Calls = inspect.IncidentCalls{Wanted: 540, Refused: 500, Attempts: 43, Failed: 43, Retries: 3}
	affected.Callers = inspect.IncidentCallers{Failed: 540}
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, r]) => [k, [say.story(r), ...say.counts(r)].join(" | ")]))`,
		map[string]inspect.Incident{"bystander": bystander, "spared": spared, "affected": affected})
	if want := map[string]string{
		"bystander": "db was failing. The calls of web-1, which made this record, were not affected. Each member counts only its own calls.",
		"spared":    "db was failing. Only the calls of web-1 are counted here. Its 12 calls to db succeeded.",
		"affected": "db was failing. Only the calls of web-1 are counted here. 540 of its 540 calls to db failed. " +
			"500 of 540 first attempts at this endpoint were rejected. The endpoint got 43 attempts, and 43 of them failed. | Retries,3 | Rejected here,500",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}
