package failover_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// Explain returns the decisions that led to the current state, with their evidence: local ones, and
// those of the cluster if there is one.
func TestExplainReportsDecisions(t *testing.T) {
	for _, clustered := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}}
			c.Breaker.ConsecutiveFailures, c.Breaker.OpenTimeout = 3, time.Second
			c.Retry.MaxAttempts = 1
			service := upstream.NewService("svc")
			if clustered {
				c.Cluster = clustertest.Of(service)
			}
			g := grouptest.New(t, c)
			ok := true
			call := func() {
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
					if ok {
						return nil
					}
					return grouptest.ErrDown
				})
			}
			if d := grouptest.Decisions(g); len(d) != 0 {
				t.Errorf("before anything was decided: %+v", d)
			}
			call()
			ok = false
			for range 3 {
				call()
			}
			ok = true
			time.Sleep(2 * time.Second)
			call()
			want := []string{"local open 0 3/3", "local half-open 1 0/0", "local closed 1 0/0"}
			if clustered {
				why := inspect.Evidence{Aggregator: "m", Reporters: 5, Failures: 30, Outcomes: 40}
				service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, Source: inspect.SourceCluster, Tag: 1, Evidence: why})
				service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, Tag: 2, Generation: 1})
				want = append(want, "cluster dimmed 0.2 40/30", "local closed 1 0/0")
			}
			var got []string
			last := time.Time{}
			for _, d := range grouptest.Decisions(g) {
				if d.Endpoint != "a" || d.At.Before(last) {
					t.Errorf("%+v comes after %v", d, last)
				}
				last = d.At
				got = append(got, fmt.Sprintf("%v %s %.3g %d/%d", d.Source, d.State, d.AdmitRatio, d.Evidence.Outcomes, d.Evidence.Failures))
			}
			if !slices.Equal(got, want) {
				t.Errorf("in a cluster %v: decided were %q, want %q", clustered, got, want)
			}
		})
	}
}

// TestExplainReportsBudgetEarnings checks that Explain reports how many retry tokens a first
// attempt earns, and that it earns none while an operator has turned retries off.
func TestExplainReportsBudgetEarnings(t *testing.T) {
	for _, tt := range []struct {
		budget retry.BudgetConfig
		earns  float64
	}{
		{retry.BudgetConfig{}, budget.DefaultRatio},
		{retry.BudgetConfig{Ratio: .2}, .2},
		{retry.BudgetConfig{MaxMembers: 10}, budget.DefaultRatio},
	} {
		service := upstream.NewService("svc")
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b"), Cluster: clustertest.Of(service), Budget: tt.budget})
		if x := g.Explain(); x.BudgetEarns != tt.earns {
			t.Errorf("%+v: %v is earned, want %v", tt.budget, x.BudgetEarns, tt.earns)
		}
		off := grouptest.Healthy
		off.RetriesOff = &inspect.Override{Kind: inspect.RetriesOff}
		grouptest.Advise(service, "a", off)
		grouptest.Advise(service, "b", off)
		if x := g.Explain(); x.BudgetEarns != 0 || x.Endpoints[0].Override == nil {
			t.Errorf("with retries off by order %v is earned", x.BudgetEarns)
		}
	}
}

// TestExplanationString checks that the text of an Explanation has each decision with its source,
// evidence and time.
func TestExplanationString(t *testing.T) {
	local := inspect.Evidence{State: "dim", Reporters: 1, Failures: 41, Outcomes: 60, Window: 500 * time.Millisecond}
	cluster := inspect.Evidence{Aggregator: "m1", State: "dim", Reporters: 5, Outcomes: 60, Window: 500 * time.Millisecond, Latency: 210 * time.Millisecond, Baseline: 23 * time.Millisecond}
	order := &inspect.Override{Kind: inspect.ForceOpen, Author: "ann", Reason: "deploy", Expires: time.Unix(0, 0)}
	type state = inspect.Endpoint
	x := failover.Explanation{Service: "payments", BudgetTokens: 3.7, BudgetEarns: .1, Shadow: true}.WithDetails(
		[]model.EndpointDetails{
			{Endpoint: state{Name: "a", AdmitRatio: 1}, Shadow: &model.Advice{Source: inspect.SourceCluster, AdmitRatio: model.RatioOf(.4), AsOf: clock.Now() + time.Hour}},
			{Endpoint: state{Name: "a2", AdmitRatio: 1}, SpikeAdmitRatio: .3},
			{Endpoint: state{Name: "b", State: breaker.Dimmed, AdmitRatio: .4, Retries: inspect.RetryNone, Age: 8 * time.Millisecond, Evidence: local}},
			{Endpoint: state{Name: "c", AdmitRatio: 1, Retries: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: cluster}},
			{Endpoint: state{Name: "d", State: breaker.Open, Age: time.Second, Evidence: inspect.Evidence{Reporters: 1, Failures: 10, Outcomes: 10, Window: 10 * time.Second}}},
			{Endpoint: state{Name: "f", State: breaker.Dimmed, AdmitRatio: .5, Source: inspect.SourceCluster}, Classes: model.ClassShares{CriticalPlus: 1, Critical: .5}},
			{Endpoint: state{Name: "g", AdmitRatio: 1, Limit: 12, InFlight: 3}, LimitReason: "lowered because the endpoint did not respond"},
			{Endpoint: state{Name: "e", State: breaker.Open, Source: inspect.SourceOperator, Override: order}},
		},
		[]model.Decision{{At: time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC), Endpoint: "b", State: "dimmed", AdmitRatio: .4, Retries: inspect.RetryNone, Evidence: local}},
	)
	const want = `payments has 3.7 tokens for retries, and the next first attempt earns 0.1; it is in shadow mode
a: all calls are admitted; without shadow mode: 40% of first attempts are admitted, and no retries (decided by the cluster)
a2: all calls are admitted; this process admits 30% of its first attempts because of a traffic spike
b: 40% of first attempts are admitted, and no retries (decided by this process: 41 of 60 attempts failed within 500 ms, 8 ms ago)
c: all first attempts are admitted, and no retries (decided by the cluster: 0 of 60 attempts failed within 500 ms, successes take 210 ms, usually 23 ms)
d: its breaker is open (decided by this process: 10 of 10 attempts failed within 10 s, 1 s ago)
f: 50% of first attempts are admitted (by class: critical-plus 100%, critical 50%, sheddable-plus 0%, sheddable 0%) (decided by the cluster)
g: all calls are admitted; 3 requests are in flight, with a concurrency limit of 12 (lowered because the endpoint did not respond)
e: 0% of first attempts are admitted (decided by an operator: force-open by ann until 1970-01-01T00:00:00Z: "deploy")
02:00:00.000 UTC b: 40% of first attempts are admitted, and no retries (decided by this process: 41 of 60 attempts failed within 500 ms)`
	if got := x.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestFailingEndpointIsNotReportedAsBusy checks that the text does not attribute the reduced
// traffic of an ejected or failing endpoint to its load.
func TestFailingEndpointIsNotReportedAsBusy(t *testing.T) {
	all := make([]model.EndpointDetails, 3)
	all[0].Ejected = true
	all[0].Ejection = model.Avoidance{Share: .99, Age: time.Second}
	all[1].Retries = inspect.RetryNone
	for i, says := range []bool{false, false, true} {
		all[i].Part = .16
		if text := (failover.Explanation{}).WithDetails(all[i:i+1], nil).String(); strings.Contains(text, "more loaded than its siblings") != says {
			t.Errorf("it says %s", text)
		}
	}
}

// TestExplainReportsLatencyIncrease checks that an increase in latency is reported before the
// endpoint is restricted.
func TestExplainReportsLatencyIncrease(t *testing.T) {
	service := upstream.NewService("svc")
	g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b"), Cluster: clustertest.Of(service)})
	a, b := grouptest.Healthy, grouptest.Healthy
	a.Speed = model.Speed{Lately: 24 * time.Millisecond, Usually: 4 * time.Millisecond}
	b.Speed = model.Speed{Lately: 5 * time.Millisecond, Usually: 4 * time.Millisecond}
	grouptest.Advise(service, "a", a)
	grouptest.Advise(service, "b", b)
	if got := g.Explain().Details()[0].Speed; got != a.Speed {
		t.Errorf("a has %+v", got)
	}
	if text := g.Explain().String(); !strings.Contains(text, "successes take 24 ms, usually 4 ms") || strings.Count(text, "usually") != 1 {
		t.Errorf("it says %s", text)
	}
}

// TestExplainReportsReasonForLimit checks that the reason follows the changes of the concurrency
// limit, and ends with the limit.
func TestExplainReportsReasonForLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a"), Retry: retry.Policy{AttemptTimeout: time.Second}})
		// send makes concurrent calls to a server with a queue: the latency grows with its length.
		send := func(calls int, serviceTime time.Duration) {
			var all sync.WaitGroup
			var queued atomic.Int64
			for range calls {
				all.Go(func() {
					_ = g.Do(retry.WithFailFast(t.Context()), func(ctx context.Context, _ failover.Endpoint) error {
						select {
						case <-time.After(time.Duration(queued.Add(1)) * serviceTime):
							return nil
						case <-ctx.Done():
							return ctx.Err()
						}
					})
				})
			}
			all.Wait()
		}
		expect := func(when, reason string) {
			t.Helper()
			x := g.Explain()
			e := x.Details()[0]
			if e.LimitReason != reason {
				t.Errorf("%s: got the reason %q, want %q", when, e.LimitReason, reason)
			}
			text := fmt.Sprintf("a concurrency limit of %d (%s)", e.Limit, reason)
			if strings.Contains(x.String(), text) != (reason != "") {
				t.Errorf("%s: got the explanation %s", when, x)
			}
		}

		for range 30 { // Negligible traffic would get no limit.
			send(1, 10*time.Millisecond)
			time.Sleep(100 * time.Millisecond)
		}
		expect("while the endpoint is healthy", "")
		send(10, 90*time.Millisecond)
		expect("after slow responses", "adjusted to keep the latency near its target")
		send(20, time.Hour)
		expect("in a hang", "lowered because the endpoint did not respond")
		time.Sleep(time.Minute)
		expect("after the limit has expired", "")
	})
}
