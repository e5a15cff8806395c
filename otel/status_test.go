package otel_test

import (
	"context"
	"errors"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/otel"
)

// TestFailingCheckHasASeries checks the series that the alert MurmurationFailedOver requires.
func TestFailingCheckHasASeries(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		reader := sdkmetric.NewManualReader()
		telemetry, err := otel.New(otel.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))), otel.WithFewMetrics())
		if err != nil {
			t.Fatal(err)
		}
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}}}
		c.HealthCheck.Check = func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "eu" {
				return errors.New("not ready")
			}
			return nil
		}
		telemetry.Instrument(&c)
		g, err := failover.New("payments", c)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close() }()
		time.Sleep(5 * time.Second)

		var all metricdata.ResourceMetrics
		if err := reader.Collect(t.Context(), &all); err != nil {
			t.Fatal(err)
		}
		var points []metricdata.DataPoint[int64]
		for _, m := range all.ScopeMetrics[0].Metrics {
			if m.Name == "murmuration.endpoint.unhealthy" {
				points = m.Data.(metricdata.Gauge[int64]).DataPoints
			}
		}
		if len(points) != 1 {
			t.Fatalf("want one unhealthy endpoint, got %v", points)
		}
		cause, _ := points[0].Attributes.Value("murmuration.cause")
		if cause.AsString() != "health_check" {
			t.Errorf("the cause is %q", cause.AsString())
		}
	})
}
