// Command observe runs a local cluster with consoles, metrics and spans, and injects faults into
// the backends that it calls.
//
// Members in two zones, each with its own gossip node, clients and telemetry, call two services on
// loopback: payments, which has a backend in each zone, and search, which has one backend. First a
// backend of payments stalls, then search refuses a third of its requests, then the other backend
// of payments becomes slow. This repeats until the program is interrupted. The program logs each
// phase to stderr, together with the console URLs of two members and their incident records. With
// -shadow, the second of these members runs in shadow mode: it records the cluster's decisions
// without applying them.
//
//	go run -C examples/observe .
//	go run -C examples/observe . -shadow
//	go run -C examples/observe . -exporter stdout > telemetry.jsonl
//	go run -C examples/observe . -exporter prometheus
//	OTEL_EXPORTER_OTLP_ENDPOINT=http://localhost:4318 go run -C examples/observe . -exporter otlp
//
// With -exporter prometheus each member serves its metrics for scraping, and the program prints the
// URLs. The other exporters read the environment variables of OpenTelemetry:
// OTEL_METRIC_EXPORT_INTERVAL (default here: 5 s), OTEL_TRACES_SAMPLER and all of
// OTEL_EXPORTER_OTLP_*. The file grafana.json is a Grafana dashboard that uses the Prometheus names
// of the metrics.
//
// The command is a module of its own, so that the exporters do not become dependencies of
// programs that use Murmuration.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
)

// settings are the values of the flags, and the settings that only tests change.
type settings struct {
	members  int
	load     float64 // request rate, as a fraction of the backends' capacity
	cycle    bool
	shadow   bool
	console  string
	exporter string
	key      string
	duration time.Duration

	steps  []step                  // the fault cycle
	log    io.Writer               // receives the progress log
	out    io.Writer               // receives what the exporter "stdout" writes
	reader func() sdkmetric.Reader // returns one more reader for each member's metrics; may be nil

	listen func(addr string) (net.Listener, error)
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
}

func defaults() settings {
	return settings{
		members: 6, load: 0.5, cycle: true, console: "127.0.0.1:6060", exporter: "none",
		steps: faultCycle, log: os.Stderr, out: os.Stdout, listen: listenTCP, dial: new(net.Dialer).DialContext,
	}
}

func listenTCP(addr string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(context.Background(), "tcp", addr)
}

func main() {
	s := defaults()
	flag.IntVar(&s.members, "members", s.members, "number of members in both zones together")
	flag.Float64Var(&s.load, "load", s.load, "request rate, as a fraction of the backends' capacity")
	flag.BoolVar(&s.cycle, "cycle", s.cycle, "inject faults into the backends in turn")
	flag.BoolVar(&s.shadow, "shadow", s.shadow, "put member 2 in shadow mode: it makes all its calls, and records what the cluster would have rejected")
	flag.StringVar(&s.console, "console", s.console, "host:port for the console of member 1; port 0 picks a free one. The console of member 2 always gets a free port")
	flag.StringVar(&s.exporter, "exporter", s.exporter, "where metrics and spans go: "+strings.Join(exporters, ", "))
	flag.StringVar(&s.key, "key", s.key, "file to write the operator's private key to, for murmurctl; it must not exist yet")
	flag.DurationVar(&s.duration, "duration", s.duration, "how long to run; 0 runs until interrupted")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, s)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "observe:", err)
		os.Exit(1)
	}
}

// run runs the fleet for settings.duration or until ctx ends.
func run(ctx context.Context, s settings) error {
	if s.duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.duration)
		defer cancel()
	}
	f, err := start(ctx, s)
	if err != nil {
		return err
	}
	<-ctx.Done()
	return f.close()
}

func (s settings) check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if s.members < 2 || s.members > 100 {
		bad("-members is %d; it must be from 2 to 100", s.members)
	}
	if !(s.load > 0 && s.load <= 2) {
		bad("-load is %v; it must be above 0 and at most 2", s.load)
	}
	if _, _, err := net.SplitHostPort(s.console); err != nil {
		bad("-console is %q; it must be host:port, such as 127.0.0.1:6060 or [::1]:6060", s.console)
	}
	if !slices.Contains(exporters, s.exporter) {
		bad("-exporter is %q; it must be one of %s", s.exporter, strings.Join(exporters, ", "))
	}
	if s.duration < 0 {
		bad("-duration is %v; it must not be negative (0 runs until interrupted)", s.duration)
	}
	return errors.Join(errs...)
}
