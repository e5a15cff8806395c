package main

import (
	"context"
	"flag"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/otlptranslator"
	"go.opentelemetry.io/otel/exporters/prometheus"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

func main() {
	url := flag.String("payments", "dns+http://payments:8080", "where payments is; dns+ and a headless Service show each pod")
	public := flag.String("listen", ":8080", "address for customers")
	internal := flag.String("debug", ":6060", "address for Prometheus and the console")
	members := flag.String("gossip", ":7960", "address for the other replicas")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()

	exporter, err := prometheus.New(prometheus.WithoutScopeInfo(), prometheus.WithTranslationStrategy(otlptranslator.UnderscoreEscapingWithSuffixes))
	must(err)
	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(exporter))
	metrics, err := otel.New(otel.WithMeterProvider(meters), otel.WithDescriptiveSpanNames(), otel.WithFewMetrics()) // enough for the alerts; the full dashboard needs all metrics
	must(err)

	member := gossip.Config{
		Bind:   *members,
		Shadow: true, // start in shadow mode: record the cluster's decisions, but follow local rules
		Hooks:  metrics.Gossip(),
	}
	must(member.FromEnvironment()) // GOSSIP_CLUSTER, GOSSIP_SEEDS, GOSSIP_KEY_FILE, GOSSIP_PROGRAM, ZONE
	cluster, err := gossip.Join(ctx, member)
	must(err)

	config := failover.Config{
		Endpoints: []failover.Endpoint{{URL: *url}},
		Cluster:   cluster,
		Retry: retry.Policy{
			MaxAttempts:    3,                     // RetryMax 2
			MinDelay:       10 * time.Millisecond, // RetryWaitMin
			MaxDelay:       5 * time.Second,       // RetryWaitMax
			MaxRetryAfter:  time.Hour,             // go-retryablehttp obeys any Retry-After
			AttemptTimeout: time.Second,           // HTTPClient.Timeout, which go-retryablehttp applies to each attempt
		},
		Queue: failover.QueueConfig{MaxWait: 10 * time.Second}, // above the sum of the old delays; waits out a restart
		// Breaker.OpenTimeout is gobreaker's Timeout. A service with a single endpoint recovers
		// sooner if it is not set.
	}
	config.Breaker.Hooks.StateChange = func(service, endpoint string, from, to breaker.State) { // OnStateChange
		slog.Warn("breaker", "service", service, "endpoint", endpoint, "from", from, "to", to)
	}
	metrics.Instrument(&config)
	payments, err := failover.New("payments", config)
	must(err)
	transport := failoverhttp.NewTransport(payments, nil).Only("payments")
	transport.RetryStatus = func(code int) bool { return code == 429 || code >= 500 && code != 501 } // as go-retryablehttp does
	client := &http.Client{Transport: transport}

	shop := http.NewServeMux()
	shop.HandleFunc("/checkout", func(w http.ResponseWriter, r *http.Request) {
		req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://payments/invoice", nil)
		must(err)
		resp, err := client.Do(req)
		switch {
		case retry.NotSent(err): // ErrOpenState; the error gives the source and the reason
			slog.Error("checkout", "error", err)
			http.Error(w, "please try again", http.StatusServiceUnavailable)
			return
		case err != nil: // it was sent, and failed
			slog.Error("checkout", "error", err)
			http.Error(w, "payments failed", http.StatusBadGateway)
			return
		}
		defer resp.Body.Close()
		w.WriteHeader(resp.StatusCode)
		io.Copy(w, resp.Body)
	})
	shop.HandleFunc("/ready", func(http.ResponseWriter, *http.Request) {}) // for Kubernetes; readiness must not depend on the cluster
	debug := http.NewServeMux()
	debug.Handle("/metrics", promhttp.Handler())
	debug.Handle("/debug/murmuration/", console.Handler(cluster, console.Options{}))
	go func() { must(http.ListenAndServe(*internal, debug)) }()
	server := &http.Server{Addr: *public, Handler: retryhttp.Handler(shop)}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			must(err)
		}
	}()

	<-ctx.Done()
	end, cancel := context.WithTimeout(context.Background(), 10*time.Second) // ctx has ended
	defer cancel()
	server.Shutdown(end)
	cluster.Leave(end)
	cluster.Close()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
