package otel_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

// All groups of a process share one Telemetry. The program sets its SDK as usual, with the global
// providers or, as here, with options.
func Example() {
	recorder := tracetest.NewSpanRecorder() // stands in for an exporter
	sdk := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))

	t, err := otel.New(otel.WithTracerProvider(sdk))
	if err != nil {
		fmt.Println(err) // t still works, without the instruments that failed
	}
	config := failover.Config{Endpoints: []failover.Endpoint{{Name: "here"}, {Name: "there", Priority: 1}}}
	t.Instrument(&config)
	g, err := failover.New("payments", config)
	if err != nil {
		fmt.Println(err)
		return
	}
	_ = g.Do(context.Background(), func(_ context.Context, e failover.Endpoint) error {
		if e.Name == "here" {
			return errors.New("connection refused")
		}
		return nil
	})
	for _, s := range recorder.Ended() {
		fmt.Println(s.Name(), "failed:", s.Status().Code == codes.Error)
	}
	// Output:
	// murmuration.attempt failed: true
	// murmuration.attempt failed: false
	// murmuration.call failed: false
}

// The default span names are constant. Descriptive names show where each attempt went.
func ExampleWithDescriptiveSpanNames() {
	recorder := tracetest.NewSpanRecorder()
	sdk := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	t, _ := otel.New(otel.WithTracerProvider(sdk), otel.WithDescriptiveSpanNames())

	config := failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}}
	t.Instrument(&config)
	g, err := failover.New("payments", config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer g.Close()

	_ = g.Do(context.Background(), func(context.Context, failover.Endpoint) error { return nil })
	for _, s := range recorder.Ended() {
		fmt.Println(s.Name())
	}
	// Output:
	// attempt payments/eu
	// call payments
}

// printMetrics prints the sorted names of the collected metrics that begin with prefix.
func printMetrics(reader sdkmetric.Reader, prefix string) {
	var data metricdata.ResourceMetrics
	if err := reader.Collect(context.Background(), &data); err != nil {
		fmt.Println(err)
	}
	var names []string
	for _, scope := range data.ScopeMetrics {
		for _, m := range scope.Metrics {
			if strings.HasPrefix(m.Name, prefix) {
				names = append(names, m.Name)
			}
		}
	}
	slices.Sort(names)
	fmt.Println(strings.Join(names, "\n"))
}

// Without options, New uses the global providers. This example passes its own MeterProvider, and
// records the metrics of a retry loop that has no group.
func ExampleNew() {
	reader := sdkmetric.NewManualReader() // stands in for an exporter
	t, err := otel.New(otel.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))))
	if err != nil {
		fmt.Println(err) // t still works, without the instruments that failed
	}

	policy := retry.Policy{Hooks: t.Retry()}
	_ = retry.Do(context.Background(), policy, func(context.Context) error { return nil })
	printMetrics(reader, "murmuration.client.")
	// Output:
	// murmuration.client.attempt.duration
	// murmuration.client.call.duration
}

// Instrument keeps the hooks that the program has already set.
func ExampleTelemetry_Instrument() {
	reader := sdkmetric.NewManualReader()
	t, _ := otel.New(otel.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))))

	config := failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}}
	config.Retry.Hooks.CallEnd = func(_ context.Context, c retry.CallInfo) {
		fmt.Println("called", c.Service)
	}
	t.Instrument(&config)
	g, err := failover.New("payments", config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer g.Close()

	_ = g.Do(context.Background(), func(context.Context, failover.Endpoint) error { return nil })
	printMetrics(reader, "murmuration.service.")
	// Output:
	// called payments
	// murmuration.service.impact
}

// The metrics of the cluster, and of the endpoints of its groups, need the hooks of Gossip.
func ExampleTelemetry_Gossip() {
	reader := sdkmetric.NewManualReader()
	t, _ := otel.New(otel.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))))

	cluster, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "shop",
		Bind:    "127.0.0.1:0", // members on several hosts also need Seeds and Keys
		Logger:  slog.New(slog.DiscardHandler),
		Hooks:   t.Gossip(),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer cluster.Close()
	defer cluster.Leave(context.Background()) // or the others take the shutdown for a crash

	printMetrics(reader, "murmuration.cluster.member.")
	// Output:
	// murmuration.cluster.member.count
	// murmuration.cluster.member.missing
}

// Inject and Extract connect the traces of a client and a server that have no other HTTP
// instrumentation. With WithBaggage, the server also learns the number of earlier attempts.
func ExampleTelemetry_Inject() {
	t, _ := otel.New(
		otel.WithTracerProvider(sdktrace.NewTracerProvider()),
		otel.WithPropagators(propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})),
		otel.WithBaggage(),
	)
	server := httptest.NewServer(t.Extract(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		earlier := retry.Previous(r.Context())
		fmt.Println("traced:", trace.SpanContextFromContext(r.Context()).IsValid(), "earlier attempts:", earlier)
		if earlier == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})))
	defer server.Close()

	config := failover.Config{Endpoints: []failover.Endpoint{{URL: server.URL, Internal: true}}}
	t.Instrument(&config)
	g, err := failover.New("payments", config)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer g.Close()

	client := &http.Client{Transport: failoverhttp.NewTransport(g, t.Inject(nil)).Only("payments")}
	req, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://payments/balance", nil)
	resp, err := client.Do(req)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
	// Output:
	// traced: true earlier attempts: 0
	// traced: true earlier attempts: 1
	// 200 OK
}
