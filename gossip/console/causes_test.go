package console_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
)

// sayRootCause returns the entry of a root cause. In its diagram, callers precede their service in
// parentheses, and a star marks the culprit.
const sayRootCause = `((draw) => ({
  entry: [causes.tone(input), causes.advice(input), ...causes.facts(input, input.since).filter(([name]) => name !== "Since").map(([, value]) => value)].join(" | "),
  diagram: draw(draw, causes.diagram(input).trees),
}))((draw, nodes) => nodes.map((n) => (n.callers.length > 0 ? "(" + draw(draw, n.callers) + ") " : "") + n.name + (n.role === "culprit" ? "*" : "")).join(", "))`

// TestRootCausesInWords checks the entry and the diagram of each kind of root cause.
func TestRootCausesInWords(t *testing.T) {
	t.Parallel()
	paths := func(all ...string) (split [][]string) {
		for _, path := range all {
			split = append(split, strings.Fields(path))
		}
		return split
	}
	web := []string{"web"}
	for _, tt := range []struct {
		name           string
		cause          inspect.RootCause
		entry, diagram string
	}{
		{
			"paths that join",
			inspect.RootCause{
				Kind: inspect.CulpritService, Service: "bank", Cause: inspect.CauseThrottling, LookAt: "bank", Members: 5,
				Affected: []string{"app", "orders", "web"}, Through: []string{"orders"}, Paths: paths("app orders bank", "orders bank", "web orders bank"),
			},
			"bad | Look at bank | bank is throttling requests | 5 members | app, orders, web", "((app, web) orders) bank*",
		},
		{
			"a long path from members that give no cause",
			inspect.RootCause{Kind: inspect.CulpritService, Service: "g", LookAt: "g", Members: 3, Unconfirmed: true, Affected: web, Paths: paths("web a b c d e f g")},
			"warn | Look at g | g is failing | 3 members, but only one from its own calls | web", "(((((web) a) 3 more services) e) f) g*",
		},
		{
			"a program that names itself",
			inspect.RootCause{Kind: inspect.CulpritService, Service: "cart", Cause: "short_of_cpu", LookAt: "cart", Members: 2, Affected: web, Paths: paths("web cart")},
			"bad | Look at cart | cart is short of CPU | 2 members | web", "(web) cart*",
		},
		{
			"an unnamed dependency",
			inspect.RootCause{Kind: inspect.CulpritDependency, Service: "cart", LookAt: "cart", Members: 2, Affected: web, Paths: paths("web cart")},
			"bad | Look at the log of cart | a dependency of cart is failing, and no member has named it | 2 members | web", "((web) cart) unnamed dependency*",
		},
		{
			"a pod that affects callers",
			inspect.RootCause{Kind: inspect.CulpritEndpoint, Service: "cart", Endpoint: "pod", Cause: inspect.CauseSlow, LookAt: "pod", Members: 2, Affected: web, Paths: paths("web cart")},
			"bad | Look at pod | endpoint pod of cart is slow | 2 members | web", "((web) cart) pod*",
		},
		{
			"a pod that calls avoid",
			inspect.RootCause{Kind: inspect.CulpritEndpoint, Service: "cart", Endpoint: "pod", Cause: inspect.CauseSlow, LookAt: "pod", Members: 2},
			"info | Look at pod | endpoint pod of cart is slow | 2 members | most calls succeed", "",
		},
		{
			"a replica that has lost two services",
			inspect.RootCause{
				Kind: inspect.CulpritNetworkPath, Service: "cart", Program: "web", Member: "web-1", Addr: "10.0.0.1:7960", LookAt: "web-1", Members: 1, Unconfirmed: true,
				Affected: web, Paths: paths("web cart", "web stock"),
			},
			"warn | Look at the network path of web-1 (10.0.0.1:7960) | a replica of web cannot reach cart, although other replicas reach it | 1 member | web",
			"((web) network path*) cart, ((web) network path*) stock",
		},
		{
			"a quota, which is not the fault of its service",
			inspect.RootCause{Kind: inspect.CulpritQuota, Service: "llm", LookAt: "tokens", Members: 2, Affected: web, Paths: paths("web cart llm")},
			"bad | Look at the quota tokens | the quota tokens for llm is exhausted | 2 members | web", "(((web) cart) quota tokens*) llm",
		},
		{
			"a flood that also affects its sender",
			inspect.RootCause{Kind: inspect.CulpritFlood, Service: "cart", Program: "job", LookAt: "job", Members: 4, Affected: []string{"job", "web"}, Paths: paths("job cart", "web cart")},
			"bad | Look at job | several replicas of job are flooding cart with several times the usual traffic | 4 members | job, web", "(job*, web) cart",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got, want := inWords(t, sayRootCause, tt.cause), map[string]string{"entry": tt.entry, "diagram": tt.diagram}; !maps.Equal(got, want) {
				t.Errorf("the page says\n%q, want\n%q", got, want)
			}
		})
	}
}

// TestRootCauseHeadline checks that root causes take the headline, and that a harmless one does not
// hide failing calls.
func TestRootCauseHeadline(t *testing.T) {
	t.Parallel()
	bank := inspect.RootCause{Kind: inspect.CulpritService, Service: "bank", Cause: inspect.CauseOverloaded, Affected: []string{"web"}}
	rumour := inspect.RootCause{Kind: inspect.CulpritService, Service: "mail", Affected: []string{"web"}, Unconfirmed: true}
	pod := inspect.RootCause{Kind: inspect.CulpritEndpoint, Service: "cart", Endpoint: "pod", Cause: inspect.CauseSlow}
	fine, failing := []string{"good", "Calls succeed"}, []string{"bad", "Calls fail"}
	type list = []inspect.RootCause
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([name, args]) => [name, causes.headline(...args).join(": ")]))`, map[string][]any{
		"none":        {list{}, failing},
		"elsewhere":   {list{bank, pod}, fine},
		"unconfirmed": {list{rumour}, fine},
		"three":       {list{rumour, bank, bank}, failing},
		"harmless":    {list{pod}, fine},
		"unexplained": {list{pod}, failing},
	})
	if want := map[string]string{
		"none":        "bad: Calls fail",
		"elsewhere":   "bad: ✕ Root cause: bank is overloaded",
		"unconfirmed": "warn: ▲ Root cause: mail is failing (unconfirmed)",
		"three":       "bad: ✕ Root causes: mail is failing (unconfirmed); bank is overloaded; and 1 more",
		"harmless":    "info: ↷ Most calls succeed, but endpoint pod of cart is slow",
		"unexplained": "bad: Calls fail. Also, endpoint pod of cart is slow",
	}; !maps.Equal(got, want) {
		t.Errorf("the page says\n%q, want\n%q", got, want)
	}
}

// TestRootCauseAge checks that the page gives no duration if the reporting members' clocks are ahead.
func TestRootCauseAge(t *testing.T) {
	t.Parallel()
	since := time.Now()
	got := inWords(t, `Object.fromEntries(Object.entries(input.at).map(([name, at]) =>
  [name, new Map(causes.facts(input.cause, at)).get("Since").replace(say.moment(input.cause.since), "then")]))`, map[string]any{
		"cause": inspect.RootCause{Since: since},
		"at":    map[string]time.Time{"later": since.Add(42 * time.Second), "earlier": since.Add(-time.Minute)},
	})
	if want := map[string]string{"later": "then, for 42 s", "earlier": "then"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}

// TestStatusCausesInWords checks that the page takes the culprit from the status, and how it words
// the causes recovering and throttling.
func TestStatusCausesInWords(t *testing.T) {
	t.Parallel()
	const line = `(([v]) => ({ text: [...status.headline([v]), status.notice(v, input.at, 0)[1], status.endpointTone(v.endpoints[0], v), say.condition(v.endpoints[0])].join(" | ") }))(status.services(input))`
	for _, tt := range []struct {
		name    string
		cause   inspect.Cause // of the first endpoint
		calls   inspect.CallCounts
		failed  model.FailedAttempts
		culprit inspect.Culprit
		want    string
	}{
		{
			name: "recovering", cause: inspect.CauseRecovering, calls: inspect.CallCounts{Succeeded: 30},
			want: "info | ↷ Calls succeed, and traffic is returning to recovered endpoints of cart | cart: a is recovering; calls go to b and succeed | info | recovering",
		},
		{
			name: "recovering without calls", cause: inspect.CauseRecovering,
			want: "info | ↷ No call has completed recently | cart: a is recovering; no call has completed recently | info | recovering",
		},
		{
			name: "throttling", calls: inspect.CallCounts{Succeeded: 20, Failed: 10}, failed: model.FailedAttempts{Throttled: 10},
			want: "bad | ✕ Callers are affected: calls to cart fail | cart is throttling requests; some calls fail | none | ",
		},
		{
			name: "dependency", calls: inspect.CallCounts{Failed: 10}, failed: model.FailedAttempts{Other: 10},
			culprit: inspect.Culprit{Kind: inspect.CulpritDependency, Chain: []string{"bank"}},
			want:    "bad | ✕ Callers are affected: calls to cart fail; look at bank | cart is failing; calls fail; the calls of cart to bank fail: look at bank | none | ",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			e := diagnostics.Endpoint{Service: "cart", Name: "a", Cause: tt.cause, State: "closed", Breaker: "closed", Opinion: diagnostics.Opinion{AdmitRatio: 1, Retries: "all"}}
			if tt.cause == inspect.CauseRecovering {
				e.Ejection = model.Avoidance{Share: 0.5, Fault: inspect.FaultHangs}
			}
			status := inspect.Service{Service: "cart", Calls: tt.calls, Endpoints: []inspect.Endpoint{{Name: "a", Cause: tt.cause}, {Name: "b", Serving: true}}}
			model.Conclude(&status, tt.failed)
			model.SetCulprit(&status, tt.culprit)
			s := snapshot{
				Services: []inspect.Service{status}, Endpoints: []endpoint{{Endpoint: e}},
				Queues: []diagnostics.Queue{}, Active: []model.Active{}, Budgets: []diagnostics.Budget{},
			}
			if got := inWords(t, line, s)["text"]; got != tt.want {
				t.Errorf("the page says\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
}
