package otel_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// rootCauseCase is a fault of the application in tiers_test.go, and what the metrics must say about it.
// In its texts, CULPRIT stands for the label of the process suspect.
type rootCauseCase struct {
	name     string
	fault    tierFault
	suspect  string
	scrapes  int    // for which the fault lasts
	alone    bool   // The processes also know the root cause without a cluster.
	series   string // that the gauge has
	paged    []string
	because  string // the middle of each page
	ownPaths bool   // MurmurationOwnPath fires for the suspect.
}

var rootCauseCases = []rootCauseCase{
	{
		name: "hang", fault: tierFault{hangs: "bank"}, scrapes: 10, alone: true,
		series: "culprit=bank culprit_kind=service culprit_service=bank service=orders",
		paged:  []string{"bank", "orders", "payments"}, because: "bank is unresponsive: look at bank",
	},
	{
		name: "throttling", fault: tierFault{bankStatus: 429}, scrapes: 10, alone: true,
		series: "culprit=bank culprit_kind=service culprit_service=bank service=orders",
		paged:  []string{"bank", "orders", "payments"}, because: "bank is throttling requests: look at bank",
	},
	{
		name: "flood", fault: tierFault{flood: true}, suspect: "batch-0", scrapes: 8, alone: true,
		series: "culprit=CULPRIT culprit_kind=flood culprit_service=bank service=bank",
		paged:  []string{"bank"}, because: "CULPRIT floods bank: look at CULPRIT",
	},
	{
		name: "bad pod", fault: tierFault{hangs: "payments-1"}, scrapes: 8, alone: true,
		series: "culprit=payments-1 culprit_kind=endpoint culprit_service=payments service=payments",
	},
	{
		name: "network path", fault: tierFault{cutOff: "gateway-1"}, suspect: "gateway-1", scrapes: 28, ownPaths: true,
		series: "culprit=CULPRIT culprit_kind=network_path culprit_service=orders service=orders",
		paged:  []string{"orders"}, because: "the network path from CULPRIT to orders is broken: look at CULPRIT",
	},
}

// TestPagesNameTheRootCause checks the gauge of real processes in four tiers. If PROMTOOL names that
// command, the test also gives their metrics to the shipped alerts and dashboard.
func TestPagesNameTheRootCause(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, c := range rootCauseCases {
		t.Run(c.name+" in a cluster", func(t *testing.T) {
			testenv.QuickSample(t, c.name == "bad pod")
			c.run(t, true)
		})
		if c.alone {
			t.Run(c.name+" without a cluster", func(t *testing.T) {
				testenv.QuickSample(t, c.name == "hang")
				c.run(t, false)
			})
		}
	}
}

func (c rootCauseCase) run(t *testing.T, clustered bool) {
	t.Helper()
	promtool := os.Getenv("PROMTOOL")
	series := scrapedSeries{}
	nettest.InVirtualTime(t, func(t testing.TB) {
		app := startTiers(t, clustered)
		if c.suspect != "" {
			label := app.process(c.suspect).culpritLabel()
			c.series = strings.ReplaceAll(c.series, "CULPRIT", label)
			c.because = strings.ReplaceAll(c.because, "CULPRIT", label)
		}
		time.Sleep(tierWarmUp)
		if got := app.seriesOf("root_cause"); len(got) > 0 {
			t.Errorf("a healthy application has %q", got)
		}

		app.fault.Store(&c.fault)
		for scrape := range c.scrapes {
			time.Sleep(scrapeInterval)
			if promtool == "" {
				continue // Only promtool reads the scrapes.
			}
			for _, p := range app.processes {
				series.add(p.lab, p.name, scrape)
			}
		}
		got := app.seriesOf("root_cause")
		naming := countContaining(got, c.series+"}")
		if naming == 0 || clustered && naming < len(app.processes) {
			t.Errorf("%d processes have the series %s; all series are %q", naming, c.series, got)
		}

		app.fault.Store(&tierFault{})
		if !eventually(func() bool { return len(app.seriesOf("root_cause")) == 0 }) {
			t.Errorf("after the fault, the application still has %q", app.seriesOf("root_cause"))
		}
	})
	if promtool != "" {
		testRules(t, promtool, series, c.checks(t))
	}
}

// checks returns what promtool must find at the last scrape.
func (c rootCauseCase) checks(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	at := time.Duration(c.scrapes-1) * scrapeInterval
	const expected = "    - {exp_labels: {%s}, exp_annotations: {summary: %q}}\n"
	fmt.Fprintf(&b, "  alert_rule_test:\n  - eval_time: %v\n    alertname: MurmurationCallsFail\n    exp_alerts:\n", at)
	for _, service := range c.paged {
		summary := service + " fails, because " + c.because + ". N % of the calls to it failed, after all retries"
		fmt.Fprintf(&b, expected, "severity: page, murmuration_service: "+service, summary)
	}
	fmt.Fprintf(&b, "  - eval_time: %v\n    alertname: MurmurationOwnPath\n    exp_alerts:\n", at)
	if c.ownPaths {
		fmt.Fprintf(&b, expected, "severity: ticket, instance: "+c.suspect, c.suspect+" cannot reach an endpoint that other replicas reach: check its network path")
	}
	b.WriteString("  promql_expr_test:\n")
	_, service, _ := strings.Cut(c.series, " service=")
	quoted := fmt.Sprintf("murmuration_service:root_cause{murmuration_service=%q}", service)
	shown := panelQuery(t, "Root cause") + " and on (murmuration_culprit) " + quoted // The panel also has minorities.
	for _, query := range []string{quoted, shown} {
		culprits := "count(count by (murmuration_culprit) (" + query + "))"
		fmt.Fprintf(&b, "  - {eval_time: %v, expr: %q, exp_samples: [{labels: '{}', value: 1}]}\n", at, culprits)
	}
	return b.String()
}

// culpritLabel returns the murmuration.culprit that names the process.
func (p *tierProcess) culpritLabel() string {
	if p.member == nil {
		host, _ := os.Hostname()
		return host
	}
	program, _, _ := strings.Cut(p.name, "-")
	return program + " (" + p.member.Addr() + ")"
}

// seriesOf returns the series of a gauge that are above 0, from all processes.
func (a *tiers) seriesOf(gauge string) (all []string) {
	for _, p := range a.processes {
		all = append(all, p.seriesOf(gauge)...)
	}
	return all
}

func (l *lab) seriesOf(gauge string) []string {
	metrics := l.metrics()
	maps.DeleteFunc(metrics, func(series, value string) bool {
		return !strings.HasPrefix(series, gauge+"{") || strings.HasPrefix(value, "0 ")
	})
	return slices.Sorted(maps.Keys(metrics))
}

// eventually reports whether a condition comes to hold within five minutes of virtual time.
func eventually(holds func() bool) bool {
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		if holds() {
			return true
		}
	}
	return false
}

func countContaining(texts []string, part string) (n int) {
	for _, text := range texts {
		if strings.Contains(text, part) {
			n++
		}
	}
	return n
}

// TestRecoveringPodIsNoFailure checks the metrics about a pod that works again, but is still ejected.
func TestRecoveringPodIsNoFailure(t *testing.T) {
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) {
		app := startTiers(t, false)
		caller := app.process("orders-0")
		time.Sleep(scrapeInterval)
		app.fault.Store(&tierFault{hangs: "payments-1"})
		if !eventually(func() bool { return len(caller.seriesOf("endpoint.avoided")) > 0 }) {
			t.Fatal("the pod was not ejected")
		}

		app.fault.Store(&tierFault{})
		recovering := []string{"endpoint.avoided{fault=recovering service=payments}"}
		if !eventually(func() bool { return slices.Equal(caller.seriesOf("endpoint.avoided"), recovering) }) {
			t.Fatal("the pod was never shown as recovering")
		}
		wantLines(t, caller.seriesOf("endpoint.unhealthy"))

		// A pod serves only if its last success is recent, and an ejected one gets few calls.
		servesWhileRecovering := func() bool {
			return slices.Equal(caller.seriesOf("endpoint.avoided"), recovering) && len(caller.seriesOf("endpoint.serving")) == tierReplicas
		}
		if !eventually(servesWhileRecovering) {
			t.Error("the recovering pod was never shown as serving")
		}
	})
}

func TestIncidentSpanHasTheCulprit(t *testing.T) {
	for want, culprit := range map[string]inspect.Culprit{
		"": {},
		"culprit=orders culprit_kind=service culprit_service=orders ":                     {Kind: inspect.CulpritService},
		"because=payments > bank culprit=bank culprit_kind=service culprit_service=bank ": {Kind: inspect.CulpritDependency, Chain: []string{"payments", "bank"}},
		"culprit=orders culprit_kind=dependency culprit_service=orders ":                  {Kind: inspect.CulpritDependency},
		"culprit=eu.example culprit_kind=endpoint culprit_service=orders ":                {Kind: inspect.CulpritEndpoint, Endpoint: "https://user:secret@eu.example/x"},
		"culprit=shop-1 culprit_kind=flood culprit_service=orders ":                       {Kind: inspect.CulpritFlood},
		"culprit=shop-1 culprit_kind=network_path culprit_service=orders ":                {Kind: inspect.CulpritNetworkPath},
	} {
		l := newLab(t)
		l.Gossip().Incident(gossip.Incident{Member: "shop-1", Service: "orders", Endpoint: "eu", Culprit: culprit})
		if got := l.spans()[0]; !strings.HasPrefix(got, "murmuration.incident "+want+"decided_by=") {
			t.Errorf("%+v has the span %q, want %q", culprit, got, want)
		}
	}
}
