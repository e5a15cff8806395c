package otel_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	scrapeInterval = 5 * time.Second
	scrapes        = 20
	callsPerScrape = 5 // The first of them has the ending that is being tested.
)

// caller is an instrumented process with a group and a gRPC connection for the service "svc".
type caller struct {
	*lab
	svc  *failover.Group
	conn grpc.ClientConnInterface

	// job is another process, which calls the same service with retry.Do.
	job       *lab
	jobPolicy retry.Policy
}

func newCaller(t *testing.T) *caller {
	t.Helper()
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnknownServiceHandler(serveByMethod))
	go server.Serve(listener)
	t.Cleanup(server.Stop)

	c := &caller{lab: newLab(t), job: newLab(t)}
	c.jobPolicy = retry.Policy{Hooks: c.job.Retry(), Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc"})}
	config := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "passthrough:///svc"}}}
	c.Instrument(&config)
	var err error
	if c.svc, err = failover.New("svc", config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.svc.Close() })
	conn, err := failovergrpc.NewClient(c.svc, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	c.conn = conn
	return c
}

// serveByMethod responds to Get, and never to Hang. The streams Watch and Break get one message,
// after which Watch stays open and Break fails.
func serveByMethod(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	if method != "/svc/Hang" {
		_ = stream.SendMsg(new(emptypb.Empty))
	}
	switch method {
	case "/svc/Get":
		return nil
	case "/svc/Break":
		time.Sleep(callLatency)
		return status.Error(codes.Internal, "broken")
	}
	<-stream.Context().Done()
	return status.FromContextError(stream.Context().Err()).Err()
}

func (c *caller) invoke(ctx context.Context, method string) error {
	return c.conn.Invoke(ctx, "/svc/"+method, new(emptypb.Empty), new(emptypb.Empty))
}

// read reads a stream until it ends.
func (c *caller) read(ctx context.Context, method string) error {
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/svc/"+method)
	for err == nil {
		err = stream.RecvMsg(new(emptypb.Empty))
	}
	return err
}

func (c *caller) do(ctx context.Context, fn func(context.Context) error) error {
	return c.svc.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
}

// callEndings are the ways in which every fifth call ends.
var callEndings = []struct {
	name      string
	errorType string
	failed    bool
	byJob     bool // The job makes these calls, and the group's calls end with an expected error.
	call      func(context.Context, *caller) error
}{
	{name: "canceled unary call", errorType: "canceled", call: func(ctx context.Context, c *caller) error {
		return c.invoke(canceledSoon(ctx, nil), "Hang")
	}},
	{name: "canceled stream", errorType: "canceled", call: func(ctx context.Context, c *caller) error {
		return c.read(canceledSoon(ctx, nil), "Watch")
	}},
	{name: "canceled after another call's 503", errorType: "canceled", call: func(ctx context.Context, c *caller) error {
		return c.do(canceledSoon(ctx, &failoverhttp.StatusError{StatusCode: 503}), awaitCause)
	}},
	{name: "superseded call", errorType: "superseded", call: func(ctx context.Context, c *caller) error {
		return c.invoke(canceledSoon(ctx, retry.ErrSuperseded), "Hang")
	}},
	{name: "long poll", errorType: "timeout", call: func(ctx context.Context, c *caller) error {
		return c.do(breaker.WithLongPoll(ctx), hang)
	}},
	{name: "stream that is read until its deadline", errorType: "DEADLINE_EXCEEDED", call: func(ctx context.Context, c *caller) error {
		return c.read(breaker.WithLongPoll(ctx), "Watch")
	}},
	{name: "expected error", errorType: "_OTHER", call: func(ctx context.Context, c *caller) error {
		return c.do(ctx, expectedError)
	}},
	{name: "timeout", errorType: "timeout", failed: true, call: func(ctx context.Context, c *caller) error {
		return c.do(ctx, hang)
	}},
	{name: "broken stream whose error cancels its context", errorType: "INTERNAL", failed: true, call: func(ctx context.Context, c *caller) error {
		ctx, cancel := context.WithCancelCause(ctx)
		err := c.read(ctx, "Break")
		cancel(err)
		return err
	}},
	{name: "canceled retry.Do", errorType: "canceled", byJob: true, call: func(ctx context.Context, c *caller) error {
		return retry.Do(canceledSoon(ctx, errDown), c.jobPolicy, awaitCause)
	}},
	{name: "timeout of retry.Do", errorType: "timeout", failed: true, byJob: true, call: func(ctx context.Context, c *caller) error {
		return retry.Do(ctx, c.jobPolicy, hang)
	}},
}

func expectedError(context.Context) error { return retry.Permanent(breaker.Neutral(errDown)) }

// TestViewsAgreeOnFailedCalls compares the status with the metrics. If PROMTOOL names that command,
// as it does in the soak, the test also gives the metrics to the shipped alerts and dashboard.
func TestViewsAgreeOnFailedCalls(t *testing.T) {
	for _, ending := range callEndings {
		t.Run(ending.name, func(t *testing.T) {
			series := scrapedSeries{}
			virtualtime.Test(t, func(t *testing.T) {
				c := newCaller(t)
				for scrape := range scrapes {
					var calls sync.WaitGroup
					for i := range callsPerScrape {
						calls.Go(func() {
							ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
							defer cancel()
							switch {
							case i == 0:
								_ = ending.call(ctx, c)
							case i == 1 && ending.byJob:
								_ = c.do(ctx, expectedError)
							default:
								_ = c.invoke(ctx, "Get")
							}
						})
						time.Sleep(scrapeInterval / callsPerScrape)
					}
					calls.Wait()
					synctest.Wait()
					series.add(c.lab, "app", scrape)
					series.add(c.job, "job", scrape)
				}

				metrics := c.metrics()
				if ending.byJob {
					metrics = c.job.metrics()
				}
				if got := metrics["client.call.duration{error.type="+ending.errorType+" service=svc}"]; !strings.HasPrefix(got, fmt.Sprint(scrapes, ":")) {
					t.Errorf("want %d calls with the error.type %s, got %v", scrapes, ending.errorType, metrics)
				}
				var want int64
				if ending.failed && !ending.byJob {
					want = scrapes
				}
				if got := series.lastSum("murmuration_client_call_failure_total"); got != want {
					t.Errorf("the counter has %d failed calls, want %d", got, want)
				}
				if s := c.svc.Status(); (s.RecentFailures > 0) != (want > 0) {
					t.Errorf("%d calls have failed, and the status is %+v", want, s)
				}
			})
			if promtool := os.Getenv("PROMTOOL"); promtool != "" {
				checkQueries(t, promtool, series, ending.failed)
			}
		})
	}
}

// scrapedSeries has the samples of each series in the notation of promtool, by its name in Prometheus.
type scrapedSeries map[string][]string

// add records the metrics of a process as its sample with the given index.
func (s scrapedSeries) add(l *lab, instance string, index int) {
	for name, samples := range s {
		if strings.Contains(name, fmt.Sprintf("{instance=%q", instance)) {
			s[name] = append(samples, "stale") // unless the process still has the series
		}
	}
	set := func(name string, attrs attribute.Set, value any) {
		labels := []string{fmt.Sprintf("instance=%q", instance)}
		for _, a := range attrs.ToSlice() {
			labels = append(labels, fmt.Sprintf("%s=%q", strings.ReplaceAll(string(a.Key), ".", "_"), a.Value.Emit()))
		}
		name += "{" + strings.Join(labels, ",") + "}"
		if s[name] == nil {
			s[name] = slices.Repeat([]string{"_"}, index+1)
		}
		s[name][index] = fmt.Sprint(value)
	}
	for _, m := range l.collect() {
		name := strings.ReplaceAll(m.Name, ".", "_") + map[string]string{"s": "_seconds", "1": "_ratio"}[m.Unit]
		switch data := m.Data.(type) {
		case metricdata.Histogram[float64]:
			for _, p := range data.DataPoints {
				set(name+"_count", p.Attributes, p.Count)
			}
		case metricdata.Sum[int64]:
			for _, p := range data.DataPoints {
				set(name+"_total", p.Attributes, p.Value)
			}
		case metricdata.Gauge[int64]:
			for _, p := range data.DataPoints {
				set(name, p.Attributes, p.Value)
			}
		case metricdata.Gauge[float64]:
			for _, p := range data.DataPoints {
				set(name, p.Attributes, p.Value)
			}
		}
	}
}

// lastSum returns the sum of the last samples of a metric.
func (s scrapedSeries) lastSum(metric string) (sum int64) {
	for name, samples := range s {
		if strings.HasPrefix(name, metric+"{") {
			n, _ := strconv.ParseInt(samples[scrapes-1], 10, 64)
			sum += n
		}
	}
	return sum
}

// checkQueries checks that the alerts and the dashboard find a fifth of the calls failed, or none.
func checkQueries(t *testing.T, promtool string, series scrapedSeries, failed bool) {
	t.Helper()
	pages, percentFailed := 0, 0
	if failed {
		pages, percentFailed = 1, 100/callsPerScrape
	}
	var test strings.Builder
	test.WriteString("  promql_expr_test:\n")
	expect := func(query string, want int) {
		fmt.Fprintf(&test, "  - {eval_time: %v, expr: %q, exp_samples: [{labels: '{}', value: %d}]}\n", (scrapes-1)*scrapeInterval, query, want)
	}
	const callsPerSecond = "sum(murmuration_service:calls)"
	expect(`count(ALERTS{alertname=~"Murmuration.*CallsFail", alertstate="firing"}) or vector(0)`, pages)
	expect("round(100 * sum(murmuration_service:failures) / "+callsPerSecond+") or vector(0)", percentFailed)
	expect("round(100 * sum("+panelQuery(t, "Success ratio")+"))", 100-percentFailed)
	expect("round(100 * sum("+panelQuery(t, "Errors")+") / "+callsPerSecond+") or vector(0)", percentFailed)
	testRules(t, promtool, series, test.String())
}

// testRules gives the series to the shipped rules. checks is the rest of a test group of promtool.
// Summaries have N in place of the percentage of failed calls, which varies.
func testRules(t *testing.T, promtool string, series scrapedSeries, checks string) {
	t.Helper()
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [rules.yaml]\nevaluation_interval: %v\ntests:\n- interval: %[1]v\n  input_series:\n", scrapeInterval)
	for _, name := range slices.Sorted(maps.Keys(series)) {
		fmt.Fprintf(&test, "  - {series: %q, values: %q}\n", name, strings.Join(series[name], " "))
	}
	test.WriteString(checks)

	manifests, err := os.ReadFile("../examples/kubernetes/monitoring.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, groups, _ := strings.Cut(string(manifests), "\n  groups:\n")
	groups = strings.ReplaceAll(groups, `{{ printf "%.0f" $value }}`, "N")
	groups = strings.ReplaceAll(groups, ", most of them with 429", "") // Chance decides whether the client's own rejections are more.
	folder := t.TempDir()
	for name, text := range map[string]string{"rules.yaml": "groups:\n" + groups, "test.yaml": test.String()} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", filepath.Join(folder, "test.yaml")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// panelQuery returns the query of a panel of the dashboard, for all services and replicas.
func panelQuery(t *testing.T, title string) string {
	t.Helper()
	text, err := os.ReadFile("../examples/observe/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, p := range dashboard.Panels {
		if p.Title == title {
			return strings.NewReplacer("$service", ".*", "$instance", ".*", "$__rate_interval", "20s").Replace(p.Targets[0].Expr)
		}
	}
	t.Fatalf("the dashboard has no panel %q", title)
	return ""
}
