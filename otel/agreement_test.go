package otel_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	callInterval = 200 * time.Millisecond // between two calls of a replica
	callLatency  = 20 * time.Millisecond  // of a healthy endpoint
)

// incidentKind is something that happens to the endpoint eu of the service payments, with what every
// view must say about it just before it ends.
type incidentKind struct {
	endpoints []failover.Endpoint
	fault     func(context.Context) error // what attempts at eu do; nil on a quiet day
	lasts     time.Duration
	deadline  time.Duration // of calls

	impact    inspect.Impact
	cause     inspect.Cause
	summary   string
	logged    string // part of every warning; "" if there is none
	errorType string // of failed attempts
}

func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

func refuseConnection(context.Context) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

var incidentKinds = map[string]incidentKind{
	"a hang": {
		endpoints: []failover.Endpoint{{Name: "eu"}}, fault: hang, lasts: 90 * time.Second, deadline: 3 * time.Second,
		impact: inspect.ImpactFailing, cause: inspect.CauseUnresponsive, errorType: "timeout",
		summary: "payments is unresponsive; calls fail", logged: "payments has been unresponsive since",
	},
	"fast failures": {
		endpoints: []failover.Endpoint{{Name: "eu"}}, fault: func(context.Context) error { return errDown }, lasts: 60 * time.Second, deadline: 3 * time.Second,
		impact: inspect.ImpactFailing, cause: inspect.CauseFailing, errorType: "_OTHER",
		summary: "payments is failing; calls fail", logged: "payments has been failing since",
	},
	"a short outage that is waited out": {
		endpoints: []failover.Endpoint{{Name: "eu"}}, fault: refuseConnection, lasts: 6 * time.Second, deadline: 30 * time.Second,
		impact: inspect.ImpactDelayed, cause: inspect.CauseFailing, errorType: "connection_refused",
		summary: "payments is failing; calls are delayed", logged: "calls had to wait in the queue",
	},
	"a working failover": {
		endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}}, fault: hang, lasts: 3 * time.Minute, deadline: 3 * time.Second,
		impact: inspect.ImpactSucceeding, cause: inspect.CauseUnresponsive, errorType: "timeout",
		summary: "eu is unresponsive; calls go to us and succeed", logged: ": eu is unresponsive; calls go to us and succeed. 0 of ",
	},
	"one bad pod": {
		endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}, fault: refuseConnection, lasts: 60 * time.Second, deadline: 3 * time.Second,
		impact: inspect.ImpactSucceeding, cause: inspect.CauseFailing, errorType: "connection_refused",
		summary: "eu is failing; calls go to the other endpoints and succeed", logged: ": look at eu. 0 of ",
	},
	"a quiet day": {
		endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}}, lasts: 60 * time.Second, deadline: 3 * time.Second,
		impact: inspect.ImpactSucceeding, summary: "payments is healthy; calls succeed",
	},
}

// replica is a process that calls payments, with everything that it reports.
type replica struct {
	*lab
	cluster *gossip.Cluster // nil if it has none
	group   *failover.Group

	mu         sync.Mutex
	warnings   []string
	records    []failover.Incident
	failed     uint64
	rejections []*breaker.OpenError // of calls that failed without an attempt
}

func (r *replica) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := string(line); strings.Contains(s, "service=payments") {
		r.warnings = append(r.warnings, s)
	}
	return len(line), nil
}

func (r *replica) record(x failover.Incident) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.records = append(r.records, x)
}

// newReplica starts a replica, which joins a cluster unless it is standalone.
func newReplica(t testing.TB, k *incidentKind, standalone bool, seeds []string) *replica {
	r := &replica{lab: newLabWith(t, otel.WithDescriptiveSpanNames())}
	log := slog.New(slog.NewTextHandler(r, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c := failover.Config{Endpoints: k.endpoints, Retry: retry.Policy{AttemptTimeout: time.Second}}
	var err error
	if standalone {
		c.Logger, c.Hooks.Incident = log, r.record
	} else {
		hooks := r.Gossip()
		toTelemetry := hooks.Incident
		hooks.Incident = func(x gossip.Incident) { r.record(x); toTelemetry(x) }
		r.cluster, err = gossip.Join(t.Context(), gossip.Config{Cluster: "shop", Bind: "127.0.0.1:0", Seeds: seeds, AllowPlaintext: true, Logger: log, Hooks: hooks})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.cluster.Close() })
		c.Cluster = r.cluster
	}
	r.Instrument(&c)
	if r.group, err = failover.New("payments", c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.group.Close() })
	return r
}

func (r *replica) call(k *incidentKind, broken *atomic.Bool) {
	ctx, cancel := context.WithTimeout(context.Background(), k.deadline)
	defer cancel()
	err := r.group.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
		if e.Name == "eu" && broken.Load() {
			return k.fault(ctx)
		}
		time.Sleep(callLatency)
		return nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed++
	}
	if e, ok := errors.AsType[*breaker.OpenError](err); ok && retry.NotSent(err) {
		r.rejections = append(r.rejections, e)
	}
}

// TestViewsAgree compares errors, Explain, the log, metrics, spans, incident records and the console in
// each kind of incident, for a standalone process and for a cluster of three.
func TestViewsAgree(t *testing.T) {
	for name, k := range incidentKinds {
		for _, members := range []int{0, 3} {
			t.Run(fmt.Sprintf("%s, %d members", name, members), func(t *testing.T) {
				testenv.QuickSample(t, members == 0)
				nettest.InVirtualTime(t, func(t testing.TB) { runIncident(t, &k, members) })
			})
		}
	}
}

func runIncident(t testing.TB, k *incidentKind, members int) {
	var all []*replica
	var seeds []string
	for i := range members {
		all = append(all, newReplica(t, k, false, seeds))
		seeds = append(seeds, all[i].cluster.Addr())
	}
	if members == 0 {
		all = append(all, newReplica(t, k, true, nil))
	}
	var broken atomic.Bool
	var calls sync.WaitGroup
	defer calls.Wait()
	load := func(lasts time.Duration) {
		for range lasts / callInterval {
			for _, r := range all {
				calls.Go(func() { r.call(k, &broken) })
				time.Sleep(callInterval / time.Duration(len(all)))
			}
		}
	}
	load(30 * time.Second)
	broken.Store(k.fault != nil)
	load(k.lasts)
	time.Sleep(time.Microsecond) // to an instant at which no timer fires, so that all views describe the same one
	r := all[0]
	status := r.group.Status()
	r.checkStatus(k, &status)
	r.checkConsole(&status)
	r.checkMetrics(&status)
	r.checkLog(k)
	broken.Store(false)
	for end := time.Now().Add(10 * time.Minute); r.group.Status().Cause != "" && time.Now().Before(end); {
		load(5 * time.Second) // an ejected endpoint gets few probes
	}
	load(30 * time.Second) // until the incident is over
	if after := r.group.Status(); after.Summary != "payments is healthy; calls succeed" {
		t.Errorf("after the incident: %+v", after)
	}
	r.checkRecords(k)
	r.checkErrorsAndSpans(k)
}

// checkStatus compares Status with the expectation and with the rest of Explain.
func (r *replica) checkStatus(k *incidentKind, s *failover.Status) {
	if s.Impact != k.impact || s.Cause != k.cause || s.Summary != k.summary || s.FailedOver != (k.impact == inspect.ImpactSucceeding && k.fault != nil) {
		r.tb.Errorf("status: %+v", s)
	}
	x := r.group.Explain()
	if !strings.HasPrefix(x.String(), k.summary+"\n") || x.Waiting != s.Waiting {
		r.tb.Errorf("Explain: %v", x)
	}
	for _, is := range x.Endpoints {
		want := s.Endpoints[slices.IndexFunc(s.Endpoints, func(e inspect.Endpoint) bool { return e.Name == is.Name })]
		if is.State != want.State || is.AdmitRatio != want.AdmitRatio || is.Retries != want.Retries || is.Source != want.Source {
			r.tb.Errorf("Explain has %+v, and the status %+v", is, want)
		}
	}
	if k.impact == inspect.ImpactFailing && s.Endpoints[0].State != inspect.HalfOpen && s.Endpoints[0].Retries != inspect.RetryNone {
		r.tb.Errorf("retries are allowed while all calls fail: %+v", s)
	}
}

// withoutDetails clears the fields that the console has in its list of endpoints, and not in a service.
func withoutDetails(s failover.Status) failover.Status {
	s.Endpoints = slices.Clone(s.Endpoints)
	for i, e := range s.Endpoints {
		s.Endpoints[i] = inspect.Endpoint{
			Name: e.Name, Cause: e.Cause, State: e.State, AdmitRatio: e.AdmitRatio, Shared: e.Shared, Source: e.Source,
			Retries: e.Retries, RetriesSource: e.RetriesSource, Ejected: e.Ejected, Spare: e.Spare, Serving: e.Serving,
		}
	}
	return s
}

func (r *replica) checkConsole(s *failover.Status) {
	if r.cluster == nil {
		return
	}
	w := httptest.NewRecorder()
	console.Handler(r.cluster, console.Options{}).ServeHTTP(w, httptest.NewRequestWithContext(r.tb.Context(), http.MethodGet, "http://127.0.0.1/api/v1/snapshot", nil))
	var page struct {
		Services  []failover.Status      `json:"services"`
		Endpoints []diagnostics.Endpoint `json:"endpoints"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || len(page.Services) != 1 || len(page.Endpoints) != len(s.Endpoints) {
		r.tb.Fatalf("console: %v: %s", err, w.Body)
	}
	if got, want := fmt.Sprintf("%+v", page.Services[0]), fmt.Sprintf("%+v", withoutDetails(*s)); got != want {
		r.tb.Errorf("the console has %s, and the status %s", got, want)
	}
	for _, is := range page.Endpoints {
		want := s.Endpoints[slices.IndexFunc(s.Endpoints, func(e inspect.Endpoint) bool { return e.Name == is.Name })]
		if is.Retries != want.Retries.String() || is.DecidedBy != want.Source.String() {
			r.tb.Errorf("the console has %+v, and the status %+v", is, want)
		}
	}
}

func (r *replica) checkMetrics(s *failover.Status) {
	got := r.metrics()
	want := map[string]string{
		fmt.Sprintf("service.impact{impact=%s service=payments}", s.Impact): "1 1",
		"client.queue.length{service=payments}":                             fmt.Sprint(s.Waiting, " {call}"),
	}
	for _, e := range s.Endpoints {
		want[fmt.Sprintf("endpoint.retry_mode{endpoint=%s retry_mode=%v service=payments}", e.Name, e.Retries)] = "1 1"
		serving := "0 {endpoint}"
		if slices.Contains(s.Serving, e.Name) {
			serving = "1 {endpoint}"
		}
		want[fmt.Sprintf("endpoint.serving{endpoint=%s service=payments}", e.Name)] = serving
		if e.Cause != "" {
			want[fmt.Sprintf("endpoint.unhealthy{cause=%s decided_by=%v endpoint=%s service=payments}", string(e.Cause), e.Source, e.Name)] = "1 {endpoint}"
		}
	}
	for series, value := range want {
		if got[series] != value {
			r.tb.Errorf("%s is %q, want %q", series, got[series], value)
		}
	}
	for series := range got {
		if _, wanted := want[series]; !wanted && strings.HasPrefix(series, "endpoint.unhealthy") {
			r.tb.Errorf("unexpected series %s", series)
		}
	}
}

func (r *replica) checkLog(k *incidentKind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.logged == "" && len(r.warnings) == 0 {
		return
	}
	most := 1
	if k.impact == inspect.ImpactFailing { // another when calls begin to fail, and then one a minute
		most = 2 + int(k.lasts/time.Minute)
	}
	n, all := len(r.warnings), strings.Join(r.warnings, "")
	if n == 0 || n > most || strings.Count(all, k.logged) != n || strings.Count(all, " cause="+string(k.cause)+" ") != n ||
		strings.Contains(all, "impact=failing") != (k.impact == inspect.ImpactFailing) {
		r.tb.Errorf("want up to %d warnings with %q, got\n%s", most, k.logged, all)
	}
}

func (r *replica) checkRecords(k *incidentKind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if (k.fault == nil) != (len(r.records) == 0) || (r.failed > 0) != (k.impact == inspect.ImpactFailing) {
		r.tb.Fatalf("%d calls failed, and the records are %+v", r.failed, r.records)
	}
	for _, x := range r.records {
		x.Course = nil
		if x.Summary != k.summary || x.Cause != k.cause || x.Callers.Impact != k.impact {
			r.tb.Errorf("record: %+v", x)
		}
		// A few calls fail before anything is restricted, which is when the incident begins.
		if x.Callers.Failed > r.failed || x.Callers.Failed < r.failed*9/10 {
			r.tb.Errorf("%d calls failed, and the record has %+v", r.failed, x.Callers)
		}
	}
}

// checkErrorsAndSpans compares the source of rejections according to errors, metrics, spans and the
// record.
func (r *replica) checkErrorsAndSpans(k *incidentKind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	inErrors, inSpans := map[string]int{}, map[string]int{}
	for _, e := range r.rejections {
		inErrors[e.Source.String()]++
	}
	for _, s := range r.rec.Ended() {
		attrs := attribute.NewSet(s.Attributes()...)
		value := func(key string) string { v, _ := attrs.Value(attribute.Key(key)); return v.Emit() }
		switch failed := s.Status().Code == codes.Error; {
		case s.Name() == "call payments" && failed && value("murmuration.attempt_count") == "0":
			inSpans[value("murmuration.decided_by")]++
			if text := s.Status().Description; !strings.HasPrefix(text, "breaker: call to payments/eu refused") || strings.Contains(text, "; aggregator ") || strings.Contains(text, "last error") {
				r.tb.Errorf("the span of a rejected call says %q", text)
			}
		case s.Name() == "call payments" && failed && k.cause == inspect.CauseUnresponsive, s.Name() == "attempt payments/eu" && failed:
			if got := value("error.type"); got != k.errorType {
				r.tb.Errorf("%s has error.type %s, want %s", s.Name(), got, k.errorType)
			}
		case s.Name() == "incident payments/eu":
			if value("murmuration.impact") != string(k.impact) || value("murmuration.decided_by") != r.records[0].DecidedBy.String() {
				r.tb.Errorf("the span of the incident has %v", s.Attributes())
			}
		case failed && s.Name() != "call payments":
			r.tb.Errorf("%s has failed", s.Name())
		}
		if strings.HasPrefix(s.Name(), "attempt ") && s.EndTime().Sub(s.StartTime()) > time.Second {
			r.tb.Errorf("%s includes a wait: it took %v", s.Name(), s.EndTime().Sub(s.StartTime()))
		}
	}
	metrics := r.metrics()
	for by, n := range inErrors {
		if got := metrics["client.call.refusal{decided_by="+by+" service=payments}"]; got != fmt.Sprint(n, " {call}") || inSpans[by] != n {
			r.tb.Errorf("%d errors, %d spans and %s in the metrics say %s", n, inSpans[by], got, by)
		}
	}
	if k.impact == inspect.ImpactFailing && 10*inErrors[r.records[0].DecidedBy.String()] <= 8*len(r.rejections) {
		r.tb.Errorf("the record says %v, and the errors %v", r.records[0].DecidedBy, inErrors)
	}
}
