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
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const run = `
const text = await new Response(process.stdin).text()
const { words, input } = JSON.parse(text)
const say = await import("data:text/javascript," + encodeURIComponent(words))
console.log(JSON.stringify(%s))`

// say describes endpoints in the words of the page.
const say = `Object.fromEntries(input.map((e) =>
  [e.name, [say.state(e)[1], say.share(say.through(e)), say.retries(e), say.pushback(e, 0)].join(", ")]))`

// TestWhatIsRestrictedWherePhiIsOne checks that the JSON and the page show what keeps calls
// from an endpoint even if its phi is 1.
func TestWhatIsRestrictedWherePhiIsOne(t *testing.T) {
	t.Parallel()
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/endpoints"
	b := breaker.New("broken", breaker.Config{Service: "svc", Cluster: m, ConsecutiveFailures: 1})
	_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })

	var all []endpoint
	clustertest.While(upstream.Resolve(m, "svc"), map[string]model.Advice{
		"well":    {Phi: model.PhiFull},
		"off":     {Phi: model.PhiFull, Mode: coord.RetryNone, Source: model.SourceCluster},
		"limited": {Phi: model.PhiFull, Mode: coord.RetryRatio, Source: model.SourceCluster},
		"asked":   {Phi: model.PhiFull, Until: clock.Now() + time.Hour},
	}, func() { all = read[[]endpoint](t, at) })
	for _, e := range all {
		retries := map[string]string{"off": "none", "limited": "ratio"}[e.Name]
		if retries == "" {
			retries = "all"
		}
		if e.Phi != 1 || e.Retries != retries || (e.Pushback > 0) != (e.Name == "asked") || (e.Breaker == "open") != (e.Name == "broken") {
			t.Errorf("%+v", e.Endpoint)
		}
	}

	if got, want := inWords(t, say, all), map[string]string{
		"well":    "● everything may go, 100 %, allowed, none",
		"off":     "▽ no retries, 100 %, off, none",
		"limited": "▽ only earned retries, 100 %, only earned, none",
		"asked":   "▽ retries wait, 100 %, allowed, retries wait 60 min",
		"broken":  "■ own breaker open, 0 %, off, none",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestWindowInWords checks how the page tells how many calls this member has under way, and why it holds back others.
func TestWindowInWords(t *testing.T) {
	t.Parallel()
	local := func(name string, phi float64, window, under int, reason string) gossip.Endpoint {
		return gossip.Endpoint{Name: name, Opinion: gossip.Opinion{Phi: phi, Retries: "all"}, Window: window, UnderWay: under, Reason: reason, Breaker: "closed", DecidedBy: "local"}
	}
	got := inWords(t, `Object.fromEntries(input.map((e) => [e.name, [say.state(e)[1], say.underway(e), say.held(e)].join(": ")]))`, []gossip.Endpoint{
		local("well", 1, 0, 3, "well"), local("late", .6, 12, 12, "answers are late"), local("hangs", .04, 1, 1, "nobody is answered"),
	})
	if want := map[string]string{
		"well":  "● everything may go: 3, no limit: ",
		"late":  "▼ dimmed to 60 %: 12 of at most 12: answers are late, so this member has at most 12 calls under way",
		"hangs": "▼ dimmed to 4 %: 1 of at most 1: nobody is answered, so this member has at most 1 call under way",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// sayAvoided describes endpoints and decisions that first attempts avoid in the words of the page.
const sayAvoided = `({
  ...Object.fromEntries(input.endpoints.map((e) => [e.name, say.state(e)[1] + (e.avoided ? ": " + say.avoidance({ ...e.avoided, age: 42e9 }, 0) : "")])),
  ...Object.fromEntries(input.decisions.map((d) => [d.endpoint, say.decided(d) + ", " + say.reason(d)])),
})`

// TestAvoided checks that the JSON and the page say which endpoint first attempts avoid, why, since when,
// and by whose evidence, and which one gets fewer calls. The last decision about an endpoint stays the one about which calls may go.
func TestAvoided(t *testing.T) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/"
	s := upstream.Resolve(m, "svc")
	s.Endpoint("alone").Join(nil).TellAvoided(func(time.Duration) model.Avoidance {
		return model.Avoidance{Share: .95, Fault: model.FaultSlow, Source: model.SourceLocal, Age: time.Minute}
	})
	s.Endpoint("slower").Join(nil).TellPart(func() model.Part { return .62 })
	s.Log().Add(model.Decision{Endpoint: "led", State: "closed", Phi: 1, At: time.Now()})
	why := model.Evidence{Steward: "web-1", Reporters: 5, Failures: 3, Outcomes: 4}
	var all []endpoint
	var text string
	clustertest.While(s, map[string]model.Advice{
		"well":   {Phi: model.PhiFull},
		"slower": {Phi: model.PhiFull},
		"led":    {Phi: model.PhiFull, Avoid: model.PhiOf(.99), Fault: model.FaultHangs, Avoiding: &model.Avoiding{AvoidedOn: why, AvoidedAt: clock.Now() - time.Minute}},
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
		if e.Name == "led" && (e.Last == nil || e.Last.Avoided != nil) {
			t.Errorf("the last decision is %+v", e.Last)
		}
	}
	s.Endpoint("led").Publish(model.Advice{Phi: model.PhiFull})
	log := m.Decisions(100)
	ceased := slices.IndexFunc(log, func(d gossip.Decision) bool { return d.Avoided != nil && d.Avoided.Share == 0 })
	began := slices.IndexFunc(log, func(d gossip.Decision) bool { return d.Avoided != nil && d.Avoided.Share > 0 })
	if ceased < 0 || began < ceased {
		t.Fatalf("decisions, the newest first: %+v", log)
	}
	log[began].Endpoint, log[ceased].Endpoint = "it begins", "it ends"
	if got, want := inWords(t, sayAvoided, map[string]any{"endpoints": all, "decisions": []gossip.Decision{log[began], log[ceased]}}), map[string]string{
		"well": "● everything may go",
		"led": "⤳ avoided: it hangs: 99 % of its first tries have gone to other endpoints for 42 s, because attempts pile up there without an answer; " +
			"found by the cluster (steward web-1): 3 of 4 attempts failed; seen by 5 members",
		"alone": "⤳ avoided: it is slow: 95 % of its first tries have gone to other endpoints for 42 s, because it takes several times as long as they do; " +
			"found by this member alone",
		"slower":    "● gets 62 % of its part: it has more to do",
		"it begins": "avoided: it hangs, 3 of 4 attempts failed; seen by 5 members",
		"it ends":   "not avoided any more, after 60 s",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestBadPodInWords checks how the page tells of an incident in which a bad pod's calls went to others.
func TestBadPodInWords(t *testing.T) {
	t.Parallel()
	r := gossip.Incident{
		FoundBy: breaker.SourceCluster, Decided: time.Now(), Evidence: gossip.Evidence{Steward: "web-1", Failures: 2, Outcomes: 2, Reporters: 4},
		LowestPhi: 1, Retries: breaker.RetryRatio, Avoided: time.Minute, Fault: model.FaultFails, Calls: gossip.IncidentCalls{Wanted: 9, Attempts: 9, Failed: 8},
	}
	alone := r
	alone.FoundBy, alone.Decided, alone.Evidence, alone.Fault = breaker.SourceLocal, time.Time{}, gossip.Evidence{State: "closed"}, model.FaultHangs
	got := inWords(t, `Object.fromEntries(input.map((r) => [r.found_by, say.worst(r) + ", found by " + say.finder(r) + ": " + say.story(r)]))`, []gossip.Incident{r, alone})
	const calls = " Callers wanted to make 9 calls, of which 0 were refused. The endpoint got 9 attempts, and 8 of them failed."
	if want := map[string]string{
		"cluster": "avoided: it fails, found by the cluster: The cluster decided because of this: 2 of 2 attempts failed; seen by 4 members. " +
			"First tries avoided it for 60 s, because its attempts fail and theirs do not." + calls,
		"local": "avoided: it hangs, found by the member itself: The member decided by itself. " +
			"First tries avoided it for 60 s, because attempts pile up there without an answer." + calls,
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestSpeedInWords checks that the page does not say that an endpoint answers within 0 ms at which nothing succeeds.
func TestSpeedInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, `Object.fromEntries(input.map((e) => [e.name, say.speed(e)]))`, []gossip.Endpoint{
		{Name: "new"}, {Name: "well", Speed: gossip.Speed{Lately: 13 * time.Millisecond, Usually: 12 * time.Millisecond}},
		{Name: "hangs", Speed: gossip.Speed{Usually: 12 * time.Millisecond}},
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
		{"id": "1", "kind": "drain"}, {"id": "2", "kind": "kind-7"}, {"id": "3", "kind": "kind-7", "name": "throttle"},
	})
	if want := map[string]string{"1": "drain", "2": "kind-7, not obeyed by this member", "3": "throttle"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// inWords evaluates a JavaScript expression over an input. In the expression, the module
// words.js of the page is called say.
func inWords(t *testing.T, expression string, input any) map[string]string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("the words of the page can only be tested with Node.js, which is not installed")
	}
	words, err := os.ReadFile("web/words.js")
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(map[string]any{"words": string(words), "input": input})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", fmt.Sprintf(run, expression))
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
	r.Calls.Refused, r.Calls.ByClass = 9300, gossip.ClassCounts{Critical: 200, Sheddable: 9100}
	e := gossip.Endpoint{Classes: gossip.ClassShares{CriticalPlus: 1, Critical: .5}}
	got := inWords(t, `({goes: say.classes(input.endpoint.classes), refused: say.refused(input.incident), usual: say.classes(undefined), surges: say.state({phi: 1, retries: "all", breaker: "closed", surge: .3})[1]})`, map[string]any{"endpoint": e, "incident": r})
	if want := map[string]string{
		"goes": "critical-plus 100 %, critical 50 %, sheddable-plus 0 %, sheddable 0 %", "refused": "9,300 (9,100 sheddable)", "usual": "", "surges": "▲ this member surges: 30 % of its calls go",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestShortSpans checks that no duration is said to be none.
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
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([k, h]) => [k, say.clocks(h)]))`, map[string]gossip.Health{
		"none": {}, "slow": {ClockBehind: 150 * time.Second}, "fast": {ClockBehind: -time.Minute}, "fine": {ClockBehind: -20 * time.Second},
	})
	const so = " of most others, so it may refuse operators' orders, or end them too early or too late"
	if want := map[string]string{
		"none": "", "fine": "", "slow": "the clock of this member's host is 3 min behind those" + so, "fast": "the clock of this member's host is 60 s ahead of those" + so,
	}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestTroubleInWords checks that the page says what the log says.
func TestTroubleInWords(t *testing.T) {
	t.Parallel()
	got := inWords(t, `{"": say.trouble(input).join(": ")}`, gossip.Trouble{Service: "orders", Says: "orders hangs on all 3 pods since 16:06:08. 9 of 9 calls failed"})
	if want := "orders: ✕ hangs on all 3 pods since 16:06:08. 9 of 9 calls failed"; got[""] != want {
		t.Errorf("the page says %q, want %q", got[""], want)
	}
}

// TestTurningMarks checks that a name or a reason cannot turn the direction of what the page writes behind it, and that all of the page's text
// goes that way.
func TestTurningMarks(t *testing.T) {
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

// TestOneSentenceEach checks that the page says a fact as errors and the log do. It puts the words together itself, since it lets ages
// grow between two snapshots.
func TestOneSentenceEach(t *testing.T) {
	t.Parallel()
	type fact struct {
		Func string // of words.js
		Of   any
		Says string
	}
	all := []fact{{"part", gossip.Endpoint{Part: .4}, gossip.Part(.4).String()}}
	for _, b := range []gossip.Because{{Services: "payments > ledger", Named: 40, Answered: 41}, {Named: 5, Answered: 6}} {
		all = append(all, fact{"because", b, b.String()})
	}
	for _, e := range []gossip.Evidence{{Failures: 41, Outcomes: 60}, {Failures: 41, Silent: 40, Outcomes: 60}} {
		all = append(all, fact{"why", e, e.String()})
	}
	for f := model.FaultNone + 1; f <= model.LastFault; f++ {
		a := gossip.Avoidance{Share: .9, Fault: f}
		_, wrong, _ := strings.Cut(a.String(), "has found that ")
		all = append(all, fact{"avoidance", a, "because " + wrong + ";"})
	}
	got := inWords(t, `Object.fromEntries(input.map((f) => [f.Says, say[f.Func](f.Of, 0)]))`, all)
	for _, f := range all {
		if !strings.Contains(got[f.Says], f.Says) {
			t.Errorf("the page says %q, and others %q", got[f.Says], f.Says)
		}
	}
}
