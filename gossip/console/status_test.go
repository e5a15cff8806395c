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

// firstScreen returns the headline, and the notice and the line of the first service.
const firstScreen = `((all) => ({
  headline: status.headline(all).join(": "),
  notice: (status.notice(all[0], input.at, 0) ?? []).join(" | "),
  row: status.row(all[0]).map(([text]) => text).join(" | "),
}))(status.services(input))`

// TestFirstScreen checks what the page says first in each kind of incident. A healthy service that
// sorts first by name must not come before the affected one.
func TestFirstScreen(t *testing.T) {
	t.Parallel()
	healthy := func(name string) diagnostics.Endpoint {
		return diagnostics.Endpoint{Name: name, State: "closed", Breaker: "closed", Opinion: diagnostics.Opinion{AdmitRatio: 1, Retries: "all"}, DecidedBy: "local", RetriesDecidedBy: "local"}
	}
	down := diagnostics.Endpoint{
		Name: "eu", State: "dimmed", SharedBreaker: true, Breaker: "closed", Cause: inspect.CauseUnresponsive, Opinion: diagnostics.Opinion{AdmitRatio: .05, Retries: "none"},
		DecidedBy: "cluster", RetriesDecidedBy: "cluster", Age: 2 * time.Second, Evidence: inspect.Evidence{Failures: 9, TimedOut: 9, Outcomes: 9, Reporters: 3},
	}
	ejected := func(name string) diagnostics.Endpoint {
		e := healthy(name)
		e.Cause, e.Ejection = inspect.CauseSlow, model.Avoidance{Share: .95, Fault: inspect.FaultSlow, Age: time.Minute}
		return e
	}
	limited := healthy("eu")
	limited.Retries = "none"
	const explained = "eu: unresponsive, breaker open, retries off. Decided by the cluster 2.0 s ago: 9 of 9 attempts timed out; seen by 3 members."
	for _, tt := range []struct {
		name                  string
		endpoints             []diagnostics.Endpoint
		calls                 inspect.CallCounts
		waiting               int
		headline, notice, row string
	}{
		{
			"quiet day", []diagnostics.Endpoint{healthy("eu")}, inspect.CallCounts{Succeeded: 30}, 0,
			"good: ● Calls succeed, and nothing is restricted", "",
			"auth | ● succeed | 100 % | closed | – | allowed | – | 0 | auth-1 | –",
		},
		{
			"a few failures", []diagnostics.Endpoint{healthy("eu")}, inspect.CallCounts{Succeeded: 95, Failed: 5}, 0,
			"warn: ▲ Some callers are affected: 5 calls to payments failed in the last half minute",
			"warn | payments: 5 of 100 calls fail | 5 of 100 calls failed in the last 3 s.",
			"payments | ▲ some failed | 95 % | closed | – | allowed | 40 tokens, 1.5 used/s | 0 | eu | –",
		},
		{
			"a restriction that outlasts its fault", []diagnostics.Endpoint{limited}, inspect.CallCounts{Succeeded: 30}, 0,
			"info: ↷ Calls succeed, but restrictions remain at payments",
			"info | payments is healthy; calls succeed | 30 of 30 calls succeeded in the last 3 s. | eu: retries off. Decided by this member.",
			"payments | ↷ succeed | 100 % | closed | this member | off | 40 tokens, 1.5 used/s | 0 | eu | –",
		},
		{
			"hang", []diagnostics.Endpoint{down}, inspect.CallCounts{Failed: 30, Rejected: 28}, 12,
			"bad: ✕ Callers are affected: calls to payments fail",
			"bad | payments is unresponsive; calls fail | 30 of 30 calls failed in the last 3 s; 28 of them were rejected without being sent. | " + explained,
			"payments | ✕ fail | 0 % | open | the cluster | off | 40 tokens, 1.5 used/s | 12 | none | –",
		},
		{
			"short outage", []diagnostics.Endpoint{down}, inspect.CallCounts{Waited: 30}, 30,
			"warn: ▲ Callers are affected: calls to payments are delayed",
			"warn | payments is unresponsive; calls are delayed | " + explained,
			"payments | ▲ delayed | – | open | the cluster | off | 40 tokens, 1.5 used/s | 30 | none | –",
		},
		{
			"working failover", []diagnostics.Endpoint{down, healthy("us")}, inspect.CallCounts{Succeeded: 30}, 0,
			"info: ↷ Callers are not affected, but look at payments",
			"info | payments: eu is unresponsive; calls go to us and succeed | 30 of 30 calls succeeded in the last 3 s. | " + explained,
			"payments | ↷ succeed | 100 % | open at eu | the cluster | off at eu | 40 tokens, 1.5 used/s | 0 | us | –",
		},
		{
			"bad pods", []diagnostics.Endpoint{ejected("a"), ejected("b"), healthy("c"), healthy("d"), healthy("e")}, inspect.CallCounts{Succeeded: 30}, 0,
			"info: ↷ Callers are not affected, but look at payments",
			"info | payments: 2 of 5 endpoints are slow; calls go to the other endpoints and succeed | 30 of 30 calls succeeded in the last 3 s. | " +
				"2 of 5 endpoints, such as a: slow, ejected. Ejected by this member 60 s ago. 95 % of its calls go to other endpoints.",
			"payments | ↷ succeed | 100 % | ejected at 2 of 5 | this member | allowed | 40 tokens, 1.5 used/s | 0 | 3 of 5 endpoints | –",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := snapshot{Queues: []diagnostics.Queue{}, Active: []model.Active{}, Budgets: []diagnostics.Budget{{Service: "payments"}}}
			s.Budgets[0].Fleet = inspect.FleetBudget{Members: 3, Tokens: 40, RetryRate: 1.5}
			add := func(status inspect.Service, endpoints ...diagnostics.Endpoint) {
				for _, e := range endpoints {
					e.Service = status.Service
					s.Endpoints = append(s.Endpoints, endpoint{Endpoint: e})
					status.Endpoints = append(status.Endpoints, inspect.Endpoint{Name: e.Name, Cause: e.Cause, Serving: e.Cause == ""})
				}
				status.Window = 3 * time.Second
				model.Conclude(&status, model.FailedAttempts{})
				s.Services = append(s.Services, status)
			}
			add(inspect.Service{Service: "auth", Calls: inspect.CallCounts{Succeeded: 30}}, healthy("auth-1"))
			add(inspect.Service{Service: "payments", Calls: tt.calls, Waiting: tt.waiting}, tt.endpoints...)
			got := inWords(t, firstScreen, s)
			if have, want := strings.Join([]string{got["headline"], got["notice"], got["row"]}, "\n"), strings.Join([]string{tt.headline, tt.notice, tt.row}, "\n"); have != want {
				t.Errorf("the page says\n%s\nwant\n%s", have, want)
			}
		})
	}
}

// TestLatencyInRow checks that the line of a service marks an endpoint that is slower than usual, and no jitter.
func TestLatencyInRow(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	const cell = `Object.fromEntries(Object.entries(input).map(([name, speeds]) => [name, status.row({
  status: { calls: { succeeded: 0 }, waiting: 0 }, affected: [], endpoints: speeds.map((speed) => ({ speed })),
}).at(-1).join()]))`
	got := inWords(t, cell, map[string][]model.Speed{
		"unknown": {{}},
		"jitter":  {{Lately: 4 * ms, Usually: 2 * ms}, {Lately: 5 * ms, Usually: 5 * ms}},
		"slow":    {{Lately: 900 * ms, Usually: 900 * ms}, {Lately: 850 * ms, Usually: 20 * ms}},
	})
	if want := map[string]string{"unknown": "–", "jitter": "5 ms", "slow": "850 ms, usually 20 ms,true"}; !maps.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}
