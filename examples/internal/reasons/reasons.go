// Package reasons checks that errors and spans explain each refusal and diversion: they must give
// the source of the decision, the evidence, and the age of that evidence. The demos report the
// counts.
package reasons

import (
	"context"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/otel"
)

// Refusal reports whether a refusal is explained. A concurrency limit is an explanation by itself.
// The evidence need not include failures, because there are none while traffic to a recovered
// endpoint ramps up.
func Refusal(e *breaker.OpenError) bool {
	return e.Window > 0 || e.Spillover > 0 || complete(e.Source, e.Age, &e.Evidence)
}

// Diversion reports whether a diversion is explained.
func Diversion(e *failover.DivertedError) bool { return complete(e.Source, e.Age, &e.Evidence) }

func complete(by inspect.Source, age time.Duration, e *inspect.Evidence) bool {
	return e.Outcomes > 0 && e.Reporters > 0 && age >= 0 && (by != inspect.SourceCluster || e.Aggregator != "")
}

// Spans is a span processor that counts the refused and diverted calls, and the unexplained ones
// among them. It does not export spans.
type Spans struct {
	Refused, Unexplained           atomic.Int64 // a breaker or a verdict refused an attempt or a retry
	Failed, UnexplainedFailure     atomic.Int64 // of these, the calls that ended with that refusal
	Diverted, UnexplainedDiversion atomic.Int64
}

// Telemetry returns instrumentation whose spans s counts.
func (s *Spans) Telemetry() (*otel.Telemetry, error) {
	return otel.New(otel.WithTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(s))))
}

// OnEnd counts a span.
func (s *Spans) OnEnd(span sdktrace.ReadOnlySpan) {
	if span.Name() != "murmuration.call" {
		return
	}
	attrs := map[attribute.Key]attribute.Value{}
	for _, kv := range span.Attributes() {
		attrs[kv.Key] = kv.Value
	}
	failed := endedWithRefusal(attrs)
	count(&s.Failed, &s.UnexplainedFailure, attrs, failed)
	// A span also records a refusal after which the call was sent, and may have succeeded.
	_, refused := attrs["murmuration.refused_endpoint"]
	count(&s.Refused, &s.Unexplained, attrs, failed || refused)
	_, diverted := attrs["murmuration.diverted_from"]
	count(&s.Diverted, &s.UnexplainedDiversion, attrs, diverted)
}

func endedWithRefusal(attrs map[attribute.Key]attribute.Value) bool {
	for _, key := range []attribute.Key{"error.type", "murmuration.stop"} {
		if is := attrs[key].AsString(); is == "breaker_open" || is == "retries_off" {
			return true
		}
	}
	return false
}

func count(all, unexplained *atomic.Int64, attrs map[attribute.Key]attribute.Value, counts bool) {
	if !counts {
		return
	}
	all.Add(1)
	if attrs["murmuration.window"].AsInt64() > 0 {
		return
	}
	age, aged := attrs["murmuration.evidence.age"]
	_, failed := attrs["murmuration.evidence.failures"]
	if attrs["murmuration.decided_by"].AsString() == "" || !aged || age.AsFloat64() < 0 || !failed ||
		attrs["murmuration.evidence.reporters"].AsInt64() < 1 ||
		attrs["murmuration.evidence.outcomes"].AsInt64() < 1 {
		unexplained.Add(1)
	}
}

// OnStart does nothing.
func (s *Spans) OnStart(context.Context, sdktrace.ReadWriteSpan) {}

// Shutdown does nothing.
func (s *Spans) Shutdown(context.Context) error { return nil }

// ForceFlush does nothing.
func (s *Spans) ForceFlush(context.Context) error { return nil }
