package combinations

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/otel"
)

const clusterName = "test"

var (
	firstKey    = bytes.Repeat([]byte{1}, 32)
	secondKey   = bytes.Repeat([]byte{2}, 32)
	operatorKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
)

func gossipAddr(index int) string { return fmt.Sprint("127.0.0.1:", 40000+index) }

// A replica is one process. It has a client for each service, and its other parts may be nil.
type replica struct {
	w         *world
	zone      string
	cluster   *gossip.Cluster
	console   http.Handler
	telemetry *otel.Telemetry
	metrics   *sdkmetric.ManualReader
	clients   map[*service]*atomic.Pointer[client]
}

func (w *world) newReplica(index int, d dice) *replica {
	r := &replica{w: w, zone: zoneOf(index), clients: map[*service]*atomic.Pointer[client]{}}
	if w.telemetry {
		r.startTelemetry()
	}
	if w.members > 0 {
		r.join(index, d)
	}
	if d.chance(.6) {
		r.console = console.Handler(r.cluster, console.Options{Logger: w.logger})
	}
	for _, s := range w.services {
		r.clients[s] = new(atomic.Pointer[client])
		r.clients[s].Store(r.newClient(s, d))
	}
	return r
}

func (r *replica) clientOf(s *service) *client { return r.clients[s].Load() }

// clients iterates over the current clients of all replicas.
func (w *world) clients(yield func(*client) bool) {
	for i := range w.replicas {
		for _, s := range w.services {
			if !yield(w.replicas[i].Load().clientOf(s)) {
				return
			}
		}
	}
}

func (r *replica) startTelemetry() {
	r.metrics = sdkmetric.NewManualReader()
	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(r.metrics))
	tracers := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spanChecker{r.w.results}))
	r.telemetry = must(otel.New(otel.WithPods(), otel.WithMeterProvider(meters), otel.WithTracerProvider(tracers)))
}

// spanChecker counts the spans that have not ended, and reads those that have.
type spanChecker struct{ *results }

func (c spanChecker) OnStart(context.Context, sdktrace.ReadWriteSpan) { c.openSpans.Add(1) }
func (spanChecker) Shutdown(context.Context) error                    { return nil }
func (spanChecker) ForceFlush(context.Context) error                  { return nil }

func (c spanChecker) OnEnd(s sdktrace.ReadOnlySpan) {
	c.openSpans.Add(-1)
	c.checkNoSecret(fmt.Sprint(s.Name(), s.Status(), s.Attributes(), s.Events()))
}

func (r *replica) join(index int, d dice) {
	w := r.w
	config := gossip.Config{
		Cluster: clusterName, Program: "front", Zone: r.zone, Bind: gossipAddr(index),
		Keys:        [][]byte{firstKey},
		Operators:   []ed25519.PublicKey{operatorKey.Public().(ed25519.PublicKey)},
		JoinTimeout: maybe(d, .7, time.Duration(-1)),
		Shadow:      d.chance(.05),
		Logger:      w.logger,
		Hooks:       r.gossipHooks(),
	}
	if len(w.services) > 1 && index >= len(w.replicas)-w.servingReplicas() {
		config.Program = w.services[0].name
	}
	for i := range w.members {
		config.Seeds = append(config.Seeds, gossipAddr(i))
	}
	r.cluster = must(gossip.Join(network.With(context.Background(), w.network.Open), config))
}

// gossipHooks returns those of the telemetry, or hooks that call back into the cluster.
func (r *replica) gossipHooks() gossip.Hooks {
	if r.telemetry != nil {
		return r.telemetry.Gossip()
	}
	var joined atomic.Pointer[gossip.Cluster]
	return gossip.Hooks{
		Joined:         joined.Store,
		ModeChange:     func(_, _ gossip.Mode, _ string) { r.w.checkViews(diagnostics.Of(joined.Load()).Health()) },
		MembersChanged: func(int) { joined.Load().Members() },
		Incident:       func(i gossip.Incident) { r.w.checkViews(i, joined.Load().Services()) },
	}
}

// close stops the clients and the cluster, in any order or at the same time.
func (r *replica) close(d dice) {
	var wg sync.WaitGroup
	start := func(step func()) {
		delay := pick(d, 0, 0, 100*ms)
		wg.Go(func() {
			time.Sleep(delay)
			step()
		})
	}
	for _, s := range r.w.services {
		start(r.clientOf(s).close)
	}
	leaves := d.chance(.6)
	start(func() {
		if leaves {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			r.cluster.Leave(ctx)
		}
		r.cluster.Close()
	})
	wg.Wait()
}
