package otel

import (
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// A metric stands once, where its instrument is made: with its name, unit and description, and its attributes in a comment that
// begins with "by". The table in docs/telemetry.md is made of these.

// few are the metrics that WithFewMetrics keeps: what the alerts, the dashboard's row "Calls" and the first table of docs/telemetry.md use.
var few = []string{
	"murmuration.client.call.duration", "murmuration.client.call.refusal", "murmuration.client.retry",
	"murmuration.service.impact", "murmuration.endpoint.unhealthy", "murmuration.endpoint.serving",
	"murmuration.endpoint.phi", "murmuration.endpoint.avoided", "murmuration.endpoint.because", "murmuration.discovery.failing",
	"murmuration.cluster.mode", "murmuration.cluster.member.count", "murmuration.cluster.split_suspected",
	"murmuration.cluster.unreachable", "murmuration.cluster.own_path", "murmuration.cluster.mixed_endpoint",
}

// meter makes instruments. One that nobody wants, or that cannot be made, records nothing.
type meter struct {
	metric.Meter
	few      bool // see WithFewMetrics
	observed []metric.Observable
	faults   []error
}

func (m *meter) wants(name string) bool { return !m.few || slices.Contains(few, name) }

// of returns the meter that makes the instrument of a metric.
func (m *meter) of(name string) metric.Meter {
	if !m.wants(name) {
		return noop.Meter{}
	}
	return m.Meter
}

// usable notes the fault with which an instrument was made. It returns the instrument, or none if there is no such.
func usable[I any](m *meter, i I, err error, none I) I {
	m.faults = append(m.faults, err)
	if any(i) == nil {
		return none
	}
	return i
}

func (m *meter) histogram(name, description string, bounds []float64) metric.Float64Histogram {
	i, err := m.of(name).Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(bounds...))
	return usable[metric.Float64Histogram](m, i, err, noop.Float64Histogram{})
}

func (m *meter) counter(name, unit, description string) metric.Int64Counter {
	i, err := m.of(name).Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return usable[metric.Int64Counter](m, i, err, noop.Int64Counter{})
}

func (m *meter) sum(name, unit, description string) metric.Float64Counter {
	i, err := m.of(name).Float64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return usable[metric.Float64Counter](m, i, err, noop.Float64Counter{})
}

// An observable instrument is returned as a function that passes a value to a collection.
type (
	number func(to metric.Observer, n float64, with ...attribute.KeyValue)
	count  func(to metric.Observer, n int64, with ...attribute.KeyValue)
)

func (m *meter) number(name, unit, description string) number {
	i, err := m.of(name).Float64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
	if !m.observes(name, i, err) {
		return func(metric.Observer, float64, ...attribute.KeyValue) {}
	}
	return func(to metric.Observer, n float64, with ...attribute.KeyValue) {
		to.ObserveFloat64(i, n, metric.WithAttributes(with...))
	}
}

func (m *meter) count(name, unit, description string) count {
	i, err := m.of(name).Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
	return m.counted(name, i, err)
}

func (m *meter) total(name, unit, description string) count {
	i, err := m.of(name).Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return m.counted(name, i, err)
}

func (m *meter) counted(name string, i metric.Int64Observable, err error) count {
	if !m.observes(name, i, err) {
		return func(metric.Observer, int64, ...attribute.KeyValue) {}
	}
	return func(to metric.Observer, n int64, with ...attribute.KeyValue) {
		to.ObserveInt64(i, n, metric.WithAttributes(with...))
	}
}

// observes notes an observable instrument, and reports whether it takes part in collections.
func (m *meter) observes(name string, i metric.Observable, err error) bool {
	m.faults = append(m.faults, err)
	if err != nil || !m.wants(name) {
		return false
	}
	m.observed = append(m.observed, i)
	return true
}
