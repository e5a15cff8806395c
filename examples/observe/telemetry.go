package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strconv"
	"time"

	promclient "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/otlptranslator"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/exporters/stdout/stdoutmetric"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// exporters are the values that the flag -exporter accepts.
var exporters = []string{"none", "stdout", "otlp", "prometheus"}

// providers are the OpenTelemetry providers of one member, which simulates a separate process.
type providers struct {
	meters  *sdkmetric.MeterProvider
	tracers *sdktrace.TracerProvider
	page    http.Handler // serves the metrics to Prometheus; may be nil
}

func newProviders(ctx context.Context, s settings, number int) (*providers, error) {
	res, err := resource.Merge(resource.Default(), resource.NewSchemaless(
		attribute.String("service.name", "observe-client"),
		attribute.String("service.instance.id", strconv.Itoa(number)),
	))
	if err != nil {
		return nil, err
	}
	metrics, spans, err := newExporters(ctx, s)
	if err != nil {
		return nil, err
	}
	meterOptions := []sdkmetric.Option{sdkmetric.WithResource(res)}
	if metrics != nil {
		meterOptions = append(meterOptions, sdkmetric.WithReader(sdkmetric.NewPeriodicReader(metrics, interval()...)))
	}
	var page http.Handler
	if s.exporter == "prometheus" {
		var reader sdkmetric.Reader
		if reader, page, err = newPrometheusReader(); err != nil {
			return nil, err
		}
		meterOptions = append(meterOptions, sdkmetric.WithReader(reader))
	}
	if s.reader != nil {
		meterOptions = append(meterOptions, sdkmetric.WithReader(s.reader()))
	}
	tracerOptions := []sdktrace.TracerProviderOption{sdktrace.WithResource(res)}
	if spans != nil {
		tracerOptions = append(tracerOptions, sdktrace.WithBatcher(spans))
	}
	return &providers{sdkmetric.NewMeterProvider(meterOptions...), sdktrace.NewTracerProvider(tracerOptions...), page}, nil
}

// newPrometheusReader returns a reader for a MeterProvider, and the handler that Prometheus
// scrapes. A process with only one provider needs no registry of its own: prometheus.New() and
// promhttp.Handler() are enough.
func newPrometheusReader() (sdkmetric.Reader, http.Handler, error) {
	registry := promclient.NewRegistry()
	reader, err := prometheus.New(prometheus.WithRegisterer(registry), prometheus.WithoutScopeInfo(),
		prometheus.WithTranslationStrategy(otlptranslator.UnderscoreEscapingWithSuffixes)) // the names that the alerts use
	if err != nil {
		return nil, nil, err
	}
	return reader, promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), nil
}

// newExporters returns the exporters that the flag -exporter selects, or nil if it selects none
// that pushes data.
func newExporters(ctx context.Context, s settings) (metrics sdkmetric.Exporter, spans sdktrace.SpanExporter, err error) {
	var errs [2]error
	switch s.exporter {
	case "stdout":
		metrics, errs[0] = stdoutmetric.New(stdoutmetric.WithWriter(s.out))
		spans, errs[1] = stdouttrace.New(stdouttrace.WithWriter(s.out))
	case "otlp":
		metrics, errs[0] = otlpmetrichttp.New(ctx)
		spans, errs[1] = otlptracehttp.New(ctx)
	}
	return metrics, spans, errors.Join(errs[:]...)
}

// interval sets how often metrics are exported. Without OTEL_METRIC_EXPORT_INTERVAL that is every 5
// s, since the SDK's default of a minute is too long for a live demo.
func interval() []sdkmetric.PeriodicReaderOption {
	if os.Getenv("OTEL_METRIC_EXPORT_INTERVAL") != "" {
		return nil
	}
	return []sdkmetric.PeriodicReaderOption{sdkmetric.WithInterval(5 * time.Second)}
}

// close exports the last metrics and spans.
func (p *providers) close(ctx context.Context) error {
	return errors.Join(p.meters.Shutdown(ctx), p.tracers.Shutdown(ctx))
}
