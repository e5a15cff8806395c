package otel

import (
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
)

// Each metric is defined once, where its instrument is created: with its name, unit and
// description, and with its attributes in a comment that begins with "by". The table in
// docs/reference.md#metrics is generated from these definitions.

// essentialMetrics are the metrics that WithFewMetrics keeps: those used by the alerts, the
// dashboard's row "Calls" and the first table of docs/reference.md#metrics.
var essentialMetrics = []string{
	"murmuration.client.call.duration", "murmuration.client.call.failure", "murmuration.client.call.refusal", "murmuration.client.retry",
	"murmuration.root_cause", "murmuration.service.impact", "murmuration.endpoint.unhealthy", "murmuration.endpoint.serving",
	"murmuration.endpoint.phi", "murmuration.endpoint.avoided", "murmuration.endpoint.because", "murmuration.discovery.failing",
	"murmuration.endpoint.active", "murmuration.failover.since",
	"murmuration.cluster.mode", "murmuration.cluster.member.count", "murmuration.cluster.split_suspected",
	"murmuration.cluster.unreachable", "murmuration.cluster.own_path", "murmuration.cluster.mixed_endpoint",
}

// meter creates instruments, and collects the errors in doing so. An instrument that is disabled or
// cannot be created records nothing.
type meter struct {
	metric.Meter
	few      bool // see WithFewMetrics
	observed []metric.Observable
	errs     []error
}

func (m *meter) enabled(name string) bool { return !m.few || slices.Contains(essentialMetrics, name) }

// meterFor returns the meter that creates a metric's instrument: a no-op meter if it is disabled.
func (m *meter) meterFor(name string) metric.Meter {
	if !m.enabled(name) {
		return noop.Meter{}
	}
	return m.Meter
}

// orNoop records the error from creating an instrument. It returns the instrument, or none if the
// instrument is nil.
func orNoop[I any](m *meter, i I, err error, none I) I {
	m.errs = append(m.errs, err)
	if any(i) == nil {
		return none
	}
	return i
}

func (m *meter) histogram(name, description string, bounds []float64) metric.Float64Histogram {
	i, err := m.meterFor(name).Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(bounds...))
	return orNoop[metric.Float64Histogram](m, i, err, noop.Float64Histogram{})
}

func (m *meter) counter(name, unit, description string) metric.Int64Counter {
	i, err := m.meterFor(name).Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return orNoop[metric.Int64Counter](m, i, err, noop.Int64Counter{})
}

func (m *meter) floatCounter(name, unit, description string) metric.Float64Counter {
	i, err := m.meterFor(name).Float64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return orNoop[metric.Float64Counter](m, i, err, noop.Float64Counter{})
}

// An observable instrument is represented by a function that reports one value to a collection.
type (
	observeFloat func(to metric.Observer, n float64, with ...attribute.KeyValue)
	observeInt   func(to metric.Observer, n int64, with ...attribute.KeyValue)
)

func (m *meter) floatGauge(name, unit, description string) observeFloat {
	i, err := m.meterFor(name).Float64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
	if !m.addObservable(name, i, err) {
		return func(metric.Observer, float64, ...attribute.KeyValue) {}
	}
	return func(to metric.Observer, n float64, with ...attribute.KeyValue) {
		to.ObserveFloat64(i, n, metric.WithAttributes(with...))
	}
}

func (m *meter) intGauge(name, unit, description string) observeInt {
	i, err := m.meterFor(name).Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
	return m.intObserver(name, i, err)
}

func (m *meter) observableCounter(name, unit, description string) observeInt {
	i, err := m.meterFor(name).Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(description))
	return m.intObserver(name, i, err)
}

func (m *meter) intObserver(name string, i metric.Int64Observable, err error) observeInt {
	if !m.addObservable(name, i, err) {
		return func(metric.Observer, int64, ...attribute.KeyValue) {}
	}
	return func(to metric.Observer, n int64, with ...attribute.KeyValue) {
		to.ObserveInt64(i, n, metric.WithAttributes(with...))
	}
}

// addObservable records an observable instrument and the error from creating it. It reports whether
// the instrument takes part in collections.
func (m *meter) addObservable(name string, i metric.Observable, err error) bool {
	m.errs = append(m.errs, err)
	if err != nil || !m.enabled(name) {
		return false
	}
	m.observed = append(m.observed, i)
	return true
}
