package secrets

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/otel"
)

// outputs collects all that leaves some members and groups, by its kind.
type outputs struct {
	t         testing.TB
	log       *slog.Logger
	telemetry *otel.Telemetry
	metrics   *metric.ManualReader
	spans     *tracetest.SpanRecorder
	consoles  []http.Handler
	members   []*gossip.Cluster
	groups    []*failover.Group

	mu   sync.Mutex
	text map[string][]byte
}

func newOutputs(t testing.TB) *outputs {
	o := &outputs{t: t, metrics: metric.NewManualReader(), spans: tracetest.NewSpanRecorder(), text: map[string][]byte{}}
	o.log = slog.New(slog.NewJSONHandler(o, &slog.HandlerOptions{Level: slog.LevelDebug}))
	o.telemetry = must(otel.New(otel.WithDescriptiveSpanNames(), otel.WithPods(),
		otel.WithMeterProvider(metric.NewMeterProvider(metric.WithReader(o.metrics))),
		otel.WithTracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(o.spans)))))
	return o
}

func (o *outputs) add(kind string, values ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text[kind] = fmt.Appendln(o.text[kind], values...)
}

// addValues adds values as text and as JSON, both directly and through slog.
func (o *outputs) addValues(kind string, values ...any) {
	var logged bytes.Buffer
	for _, v := range values {
		slog.New(slog.NewTextHandler(&logged, nil)).Info(kind, "value", v)
		slog.New(slog.NewJSONHandler(&logged, nil)).Info(kind, "value", v)
		o.add(kind, v, string(must(json.Marshal(v))))
	}
	o.add(kind, &logged)
}

func (o *outputs) Write(line []byte) (int, error) {
	o.add("log", string(line))
	return len(line), nil
}

func (o *outputs) addIncident(r gossip.Incident) { o.add("incidents", string(must(json.Marshal(r)))) }

// tap records the packets of a member, which are not encrypted on loopback.
type tap struct {
	memberlist.Transport
	to *outputs
}

func (t tap) WriteTo(packet []byte, addr string) (time.Time, error) {
	t.to.add("gossip", string(packet))
	return t.Transport.WriteTo(packet, addr)
}

func (o *outputs) join(c gossip.Config) *gossip.Cluster {
	ctx := network.With(o.t.Context(), func(host string, port int, logger *log.Logger) (memberlist.Transport, int, error) {
		transport, port, err := network.Open(o.t.Context(), host, port, logger)
		return tap{transport, o}, port, err
	})
	c.Cluster, c.Bind, c.Logger = "shop", "127.0.0.1:0", o.log
	c.Hooks.Incident = o.addIncident
	if len(o.consoles) == 0 {
		c.Hooks = o.telemetry.Gossip()
	}
	member := must(gossip.Join(ctx, c))
	o.t.Cleanup(func() { _ = member.Close() })
	o.members = append(o.members, member)
	o.consoles = append(o.consoles, console.Handler(member, console.Options{}))
	return member
}

func (o *outputs) newGroup(c failover.Config) *failover.Group {
	c.Logger = o.log
	c.Hooks.Incident = o.addIncident
	c.Hooks.Switched = func(a failover.Active) { o.addValues("values", a) }
	c.Hooks.DivertedFor = func(_ context.Context, why *failover.DivertedError) { o.addValues("values", why) }
	c.Retry.Hooks.Decided = func(_ context.Context, d inspect.Decision) { o.addValues("values", d) }
	c.Breaker.Hooks.Refused = func(_ context.Context, err *breaker.OpenError) { o.addValues("values", err) }
	o.telemetry.Instrument(&c)
	g := must(failover.New("orders", c))
	o.t.Cleanup(func() { _ = g.Close() })
	o.groups = append(o.groups, g)
	return g
}

// readViews adds the outputs that must be asked for.
func (o *outputs) readViews() {
	for _, g := range o.groups {
		active, _ := g.Active()
		o.add("Explain", g.Explain(), g.Status().Summary, active)
		o.log.Info("state", "group", g.Explain())
		x := g.Explain()
		o.addValues("values", x, active, x.Status, x.Status.Culprit, x.Endpoints, x.FailingChecks, x.Lookups)
	}
	for _, m := range o.members {
		o.addValues("values", m.Services(), m.Endpoints(), m.Overrides(), m.Incidents(), m.Health())
	}
	for _, h := range o.consoles {
		for _, page := range []string{"snapshot", "health", "services", "endpoints", "decisions", "history", "overrides", "incidents?ongoing=true"} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequestWithContext(o.t.Context(), http.MethodGet, "/api/v1/"+page, nil))
			o.add("console", w.Body)
		}
	}
	var metrics metricdata.ResourceMetrics
	must(0, o.metrics.Collect(o.t.Context(), &metrics))
	o.add("metrics", string(must(json.Marshal(metrics.ScopeMetrics))))
	for _, s := range o.spans.Ended() {
		o.add("spans", s.Name(), s.Attributes(), s.Events(), s.Status())
	}
	o.spans.Reset()
}

// search requires that each kind of output names a server, and has no secret.
func (o *outputs) search(kinds ...string) {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, kind := range kinds {
		text := o.text[kind]
		if !bytes.Contains(text, []byte("a.test")) && !bytes.Contains(text, []byte("b.test")) {
			o.t.Errorf("%s: no server is named in %.200q", kind, text)
		}
		if i := bytes.Index(text, []byte(marker)); i >= 0 {
			o.t.Errorf("%s: a secret is in %.300q", kind, text[max(i-150, 0):])
		}
	}
}
