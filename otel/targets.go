package otel

import (
	"maps"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/origin"
	"github.com/murmuration-go/murmuration/internal/rank"
)

// These limits bound how many attribute sets are kept. With a handful of error types for each pair,
// maxTargets keeps an instrument roughly within the SDK's default limit of 2000 attribute sets.
const (
	maxTargets  = 500 // pairs of service and endpoint
	maxStatuses = 40  // a target with this many labels counts new HTTP statuses as _OTHER
)

// targets keeps the attribute sets of every service and endpoint, so that recording does not have to
// make them. Readers take no lock, because the maps are replaced and never changed.
type targets struct {
	pods     bool // see WithPods
	all      atomic.Pointer[map[name]*target]
	overflow *target // for services beyond the limit

	mu       sync.Mutex      // serialises additions
	services map[string]bool // the services that have a target
}

type name struct{ service, endpoint string }

func (ts *targets) init() {
	ts.all.Store(new(map[name]*target))
	ts.overflow = newTarget(name{service: other})
	ts.services = map[string]bool{}
}

// entry returns the name that metrics have for an endpoint: for one that was found by a lookup that of its
// entry in the configuration, unless WithPods wants its own.
func (ts *targets) entry(service, endpoint string) string {
	if ts.pods || endpoint == "" {
		return endpoint
	}
	return origin.Entry(service, endpoint)
}

// get returns the target for a service and an endpoint; an empty endpoint means the service as a
// whole. Once there are maxTargets, all new endpoints of a known service share one target, and so do
// all new services. The limit can be reached because pods come and go as long as a process lives.
func (ts *targets) get(service, endpoint string) *target {
	n := name{service, ts.entry(service, endpoint)}
	if t := (*ts.all.Load())[n]; t != nil {
		return t
	}
	return ts.add(n)
}

func (ts *targets) add(n name) *target {
	rest := name{n.service, other}
	if all := *ts.all.Load(); len(all) >= maxTargets && all[rest] != nil {
		return all[rest]
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	old := *ts.all.Load()
	if len(old) >= maxTargets {
		if !ts.services[n.service] {
			return ts.overflow
		}
		n = rest // adds at most one target for each known service
	}
	if t := old[n]; t != nil {
		return t
	}
	ts.services[n.service] = true
	all := make(map[name]*target, len(old)+1)
	maps.Copy(all, old)
	all[n] = newTarget(n)
	ts.all.Store(&all)
	return all[n]
}

// startOptions returns the options to start a span with. Spans are not aggregated, so they have the
// true names even beyond the limit, and those of pods.
func (ts *targets) startOptions(service, endpoint string) []trace.SpanStartOption {
	n := name{service, endpoint}
	if t := ts.get(service, endpoint); t.name == n {
		return t.start
	}
	return startOptions(attributes(n))
}

// target holds what is recorded about one endpoint, or a service as a whole.
type target struct {
	name  name
	attrs []attribute.KeyValue
	start []trace.SpanStartOption

	labels atomic.Pointer[map[label]options]
	mu     sync.Mutex // serialises additions
}

// label stands for the attributes that a measurement has beside those of its target. It is an outcome,
// or one of the values below.
type label uint16

const (
	decidedBy  label = 1000 // + breaker.Source + 16 * breaker.Class; see refusedBy
	transition label = 2000 // + 16 * from + to, both breaker.State
	tokens     label = 3000 // + flow
	found      label = 4000 // + 2 * breaker.Source, + 1 in shadow mode
	spared     label = 5000 // + 1 if the attempt failed
)

// refusedBy returns the label of a refusal.
func refusedBy(e *breaker.OpenError) label {
	return decidedBy + label(e.Source) + 16*label(e.Class-rank.CriticalPlus)
}

// options are the same attributes for each kind of instrument.
type options struct {
	record []metric.RecordOption
	add    []metric.AddOption
}

func newTarget(n name) *target {
	attrs := attributes(n)
	t := &target{name: n, attrs: attrs, start: startOptions(attrs)}
	t.labels.Store(new(map[label]options))
	return t
}

func attributes(n name) (attrs []attribute.KeyValue) {
	if n.service != "" {
		attrs = append(attrs, serviceKey.String(strings.ToValidUTF8(n.service, "?")))
	}
	if n.endpoint != "" {
		attrs = append(attrs, endpointKey.String(endpointName(n.endpoint)))
	}
	return attrs
}

func startOptions(attrs []attribute.KeyValue) []trace.SpanStartOption {
	return []trace.SpanStartOption{trace.WithAttributes(attrs...)}
}

// endpointName returns the name to record for an endpoint. An endpoint without a name is called by its
// URL, of which only the host is recorded, since the rest may be secret. In a gRPC target such as
// dns://resolver/host:port, the host is the path.
func endpointName(s string) string {
	if strings.Contains(s, "://") {
		u, err := url.Parse(s)
		if err != nil {
			return other
		}
		s = u.Host
		if u.Scheme != "http" && u.Scheme != "https" {
			s = strings.TrimPrefix(u.Path, "/")
		}
		if s == "" {
			return other
		}
	}
	return strings.ToValidUTF8(s, "?")
}

// with returns the options with the attributes of the target and of a label.
func (t *target) with(l label) options {
	if o, ok := (*t.labels.Load())[l]; ok {
		return o
	}
	return t.add(l)
}

func (t *target) add(l label) options {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.labels.Load()
	if l < decidedBy && outcome(l).isStatus() && len(old) >= maxStatuses {
		l = label(otherError)
	}
	if o, ok := old[l]; ok {
		return o
	}
	all := make(map[label]options, len(old)+1)
	maps.Copy(all, old)
	set := metric.WithAttributeSet(attribute.NewSet(append(l.attributes(), t.attrs...)...))
	all[l] = options{record: []metric.RecordOption{set}, add: []metric.AddOption{set}}
	t.labels.Store(&all)
	return all[l]
}

func (l label) attributes() []attribute.KeyValue {
	switch {
	case l == label(success):
		return nil
	case l < decidedBy:
		return []attribute.KeyValue{outcome(l).errorType()}
	case l < transition:
		class := breaker.Class((l-decidedBy)/16) + rank.CriticalPlus
		attrs := []attribute.KeyValue{decidedByKey.String(breaker.Source((l - decidedBy) % 16).String())}
		if class != rank.Critical {
			attrs = append(attrs, classKey.String(class.String()))
		}
		return attrs
	case l >= spared:
		return []attribute.KeyValue{outcomeKey.String([]string{"ok", "failed"}[l-spared])}
	case l >= found:
		return []attribute.KeyValue{decidedByKey.String(breaker.Source((l - found) / 2).String()), shadowKey.Bool((l-found)%2 == 1)}
	case l >= tokens:
		return []attribute.KeyValue{flowKey.String(flow(l - tokens).String())}
	}
	l -= transition
	return []attribute.KeyValue{fromKey.String(breaker.State(l / 16).String()), toKey.String(breaker.State(l % 16).String())}
}
