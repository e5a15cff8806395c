package otel_test

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// An incident has a span that covers its duration and has the outcomes of the calls. It is also
// counted in metrics.
func TestIncident(t *testing.T) {
	l := newLab(t)
	began := time.Date(2026, 12, 15, 14, 2, 11, 0, time.UTC)
	r := gossip.Incident{
		ID: "shop-1/7", Service: "payments", Endpoint: "https://user:secret@eu.example/x", Began: began, Ended: began.Add(90 * time.Second),
		FoundBy: inspect.SourceCluster, LowestAdmitRatio: .25, Evidence: inspect.Evidence{Reporters: 5, Failures: 41, Outcomes: 60},
		Calls: inspect.IncidentCalls{Wanted: 100, Attempts: 90, Failed: 40, Retries: 8, Refused: 18},
	}
	l.Gossip().Incident(r)
	r.Shadow, r.ID, r.Ejected, r.Fault = true, "shop-1/8", time.Minute, inspect.FaultHangs
	r.Would = inspect.ShadowCalls{Refuse: inspect.Spared{OK: 2, Failed: 30}, Hold: inspect.Spared{OK: 1, Failed: 4}}
	l.Gossip().Incident(r)

	const rests, common = "evidence.failures=41 evidence.outcomes=60 evidence.reporters=5 ", "incident.attempts=90 incident.calls=100 incident.failures=40"
	wantLines(t, l.spans(),
		"murmuration.incident decided_by=cluster endpoint=eu.example "+rests+common+" incident.id=shop-1/7 incident.lasted=90 s incident.refused=18 incident.retries=8 phi=0.25 service=payments shadow=false",
		"murmuration.incident decided_by=cluster endpoint=eu.example "+rests+"fault=hangs "+common+" incident.id=shop-1/8 incident.lasted=90 s incident.refused=18 incident.retries=8 incident.would_refuse=32 incident.would_refuse_ok=2 phi=0.25 service=payments shadow=true")
	if s := l.rec.Ended()[0]; !s.StartTime().Equal(began) || s.EndTime().Sub(began) != 90*time.Second || s.Parent().IsValid() {
		t.Errorf("the span runs from %v to %v", s.StartTime(), s.EndTime())
	}
	got := l.metrics()
	for key, want := range map[string]string{
		"incident.duration{decided_by=cluster endpoint=eu.example service=payments shadow=false}": "1: 90 s",
		"incident.duration{decided_by=cluster endpoint=eu.example service=payments shadow=true}":  "1: 90 s",
		"incident.spared{endpoint=eu.example outcome=ok service=payments}":                        "3 {attempt}",
		"incident.spared{endpoint=eu.example outcome=failed service=payments}":                    "34 {attempt}",
	} {
		if got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
}

// A sampler that drops the span does not keep the metrics from being recorded.
func TestIncidentNotSampled(t *testing.T) {
	l := newLab(t, trace.WithSampler(trace.NeverSample()))
	l.Gossip().Incident(gossip.Incident{Service: "payments", Endpoint: "eu"})
	if spans := l.spans(); len(spans) != 0 {
		t.Errorf("spans %v", spans)
	}
	if got := l.metrics()["incident.duration{decided_by=local endpoint=eu service=payments shadow=false}"]; !strings.HasPrefix(got, "1: ") {
		t.Errorf("the duration is %q", got)
	}
}

// The services in shadow mode are counted once each, however many endpoints they have.
func TestObservedShadowMode(t *testing.T) {
	l := newLab(t)
	m := join(t, gossip.Config{Hooks: l.Gossip()})
	upstream.Resolve(m, "payments").Endpoint("eu")
	upstream.Resolve(m, "payments").Endpoint("us")
	upstream.Resolve(m, "search").Endpoint("a")
	const shadow = "cluster.shadow{}"
	if got := l.metrics()[shadow]; got != "0 {service}" {
		t.Errorf("%s is %q", shadow, got)
	}
	m.Suspend()
	if got := l.metrics()[shadow]; got != "2 {service}" {
		t.Errorf("suspended, %s is %q", shadow, got)
	}
}
