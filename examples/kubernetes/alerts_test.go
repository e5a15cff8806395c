package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"
)

// slowScrapes is a promtool test in which a service refuses all requests from minute 5 to 10. Its
// two callers are scraped every 30 s, and later not at all.
const slowScrapes = `rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 30s
    input_series:
      - {series: 'murmuration_cluster_mode_ratio{instance="a",murmuration_mode="coordinated"}', values: '1x40 stale'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="a",murmuration_service="payments"}', values: '0+300x10 3000x10 3000+300x18 stale'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="b",murmuration_service="payments"}', values: '0+300x10 3000x10 3000+300x18 stale'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="a",error_type="503",murmuration_service="payments"}', values: '_x11 200+300x9 2900x18 stale'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="b",error_type="503",murmuration_service="payments"}', values: '_x11 200+300x9 2900x18 stale'}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertstate="firing"}'}
      - eval_time: 6m30s
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="MurmurationCallsFail"}', value: 1}]
      - eval_time: 10m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="MurmurationCallsFail"}', value: 1}]
      - {eval_time: 11m30s, expr: 'ALERTS{alertstate="firing",alertname="MurmurationCallsFail"}'}
      - {eval_time: 19m, expr: 'ALERTS{alertstate="firing"}'}
      - eval_time: 30m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="MurmurationNoMetrics"}', value: 1}]
`

// TestAlerts replays recorded outages. A sustained outage must page within 45 s, during the first
// 15 of which calls may only wait. A transient one must not page.
func TestAlerts(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("there is no promtool, which replays the outages; it is in Debian's package promtool or prometheus")
	}
	rules, err := yaml.Marshal(read(t)["PrometheusRule shop-murmuration"].(*monitoring.PrometheusRule).Spec)
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "rules.yaml"), rules, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(folder, os.DirFS("alerts")); err != nil {
		t.Fatal(err)
	}
	tests, err := filepath.Glob("alerts/*.yaml")
	if err != nil || len(tests) == 0 {
		t.Fatalf("no outages: %v", err)
	}
	put := func(name string, test []byte) {
		if err := os.WriteFile(filepath.Join(folder, name), test, 0o600); err != nil {
			t.Fatal(err)
		}
		tests = append(tests, name)
	}
	for _, name := range tests {
		for _, every := range []int{30, 60} {
			if rare := scrapedEvery(t, name, every); rare != nil {
				put(fmt.Sprintf("%ds-%s", every, filepath.Base(name)), rare)
			}
		}
	}
	put("slow-scrapes.yaml", []byte(slowScrapes))
	for _, name := range tests {
		t.Run(filepath.Base(name), func(t *testing.T) {
			out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", filepath.Join(folder, filepath.Base(name))).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// recorded is a test that TestOutages in examples/observe has written.
type recorded struct {
	RuleFiles          []string `json:"rule_files"`
	EvaluationInterval string   `json:"evaluation_interval"`
	Tests              []struct {
		Interval    string `json:"interval"`
		InputSeries []struct {
			Series string `json:"series"`
			Values string `json:"values"`
		} `json:"input_series"`
		Checks []check `json:"promql_expr_test"`
	} `json:"tests"`
}

type check struct {
	At      string `json:"eval_time"`
	Expr    string `json:"expr"`
	Samples []struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	} `json:"exp_samples,omitempty"`
}

var instance = regexp.MustCompile(`instance="10\.0\.0\.(\d+):`)

// scrapedEvery returns an outage as Prometheus sees it with the given scrape interval. The same
// alert must fire, one interval later. It returns nil for tests that are not
// recorded outages, and for the ten-second stalls, whose end such rare scrapes cannot detect in
// time.
func scrapedEvery(t *testing.T, name string, seconds int) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var r recorded
	if err := yaml.Unmarshal(text, &r); err != nil {
		t.Fatal(err)
	}
	outage := &r.Tests[0]
	if outage.Interval != "1s" || filepath.Base(name) == "stalls.yaml" {
		return nil
	}
	for i := range outage.InputSeries {
		s := &outage.InputSeries[i]
		number, err := strconv.Atoi(instance.FindStringSubmatch(s.Series)[1])
		if err != nil {
			t.Fatal(err)
		}
		s.Values = thinned(s.Values, seconds, 7*number%seconds)
	}
	const began = 30 + 15 // the second from which calls fail
	alerts := &outage.Checks[0]
	if len(alerts.Samples) > 0 {
		alerts.At = fmt.Sprintf("%ds", began+seconds+20)
		outage.Checks[1] = check{At: "180s", Expr: `ALERTS{alertstate="firing"}`}
	}
	text, err = yaml.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// thinned keeps one value per interval of the given length: the first one at or after the offset.
func thinned(values string, seconds, after int) string {
	var all []string
	second, next := 0, after
	for v := range strings.FieldsSeq(values) {
		if n, missing := strings.CutPrefix(v, "_x"); missing {
			count, _ := strconv.Atoi(n)
			all, second = append(all, v), second+count
			continue
		}
		if v != "stale" && second < next {
			v = "_"
		}
		for v != "_" && next <= second {
			next += seconds
		}
		all, second = append(all, v), second+1
	}
	return strings.Join(all, " ")
}
