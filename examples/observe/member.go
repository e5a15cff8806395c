package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

const attemptTimeout = time.Second

// member is a replica of the calling service. It simulates a separate process.
type member struct {
	number    int // from 1
	zone      string
	providers *providers
	cluster   *gossip.Cluster
	clients   map[string]*http.Client // by the name of the service that they call
	closers   []func() error
}

// newMember creates the member's telemetry, joins the cluster, and wraps a transport for each
// service. onIncident is called for each incident that the member records.
func newMember(ctx context.Context, s settings, number int, zone string, backends []*backend, seeds []string, operator ed25519.PublicKey, onIncident func(int, gossip.Incident)) (_ *member, err error) {
	m := &member{number: number, zone: zone, clients: map[string]*http.Client{}}
	defer func() {
		if err != nil {
			_ = m.close()
		}
	}()
	if m.providers, err = newProviders(ctx, s, number); err != nil {
		return nil, err
	}
	t, err := otel.New(otel.WithMeterProvider(m.providers.meters), otel.WithTracerProvider(m.providers.tracers), otel.WithDescriptiveSpanNames())
	if err != nil {
		return nil, err
	}
	hooks := t.Gossip()
	counted := hooks.Incident
	hooks.Incident = func(r gossip.Incident) {
		counted(r)
		onIncident(number, r)
	}
	m.cluster, err = gossip.Join(ctx, gossip.Config{
		Cluster: "observe", Bind: "127.0.0.1:0", Seeds: seeds, Zone: zone,
		Operators: []ed25519.PublicKey{operator},
		Hooks:     hooks,
		Shadow:    s.shadow && number == 2,
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	base := http.DefaultTransport.(*http.Transport).Clone()
	base.Proxy = nil
	base.MaxIdleConnsPerHost = 16
	m.closers = append(m.closers, func() error { base.CloseIdleConnections(); return nil })
	traced := failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper { // below the failover transport, so that each attempt gets its own CLIENT span
		return otelhttp.NewTransport(t.Resends(next), otelhttp.WithMeterProvider(m.providers.meters), otelhttp.WithTracerProvider(m.providers.tracers))
	})

	endpoints := map[string][]failover.Endpoint{}
	for _, b := range backends {
		endpoints[b.service] = append(endpoints[b.service], failover.Endpoint{
			Name: b.name(), URL: b.server.URL(), Zone: b.zone, Capacity: capacity, Internal: true,
		})
	}
	for service, list := range endpoints {
		config := failover.Config{Endpoints: list, Cluster: m.cluster, Retry: retry.Policy{AttemptTimeout: attemptTimeout}}
		t.Instrument(&config)
		g, err := failover.New(service, config)
		if err != nil {
			return nil, err
		}
		m.closers = append(m.closers, g.Close)
		m.clients[service] = &http.Client{Transport: failoverhttp.NewTransport(g, traced)}
	}
	return m, nil
}

const (
	leaveTimeout  = time.Second     // for announcing to the cluster that a member leaves
	exportTimeout = 5 * time.Second // for exporting the last metrics and spans
)

// close leaves the cluster, closes the member, and exports its last metrics and spans.
func (m *member) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	_ = m.cluster.Leave(ctx) // fails if all members leave at once, since no member remains to receive the message
	cancel()
	errs := []error{m.cluster.Close()}
	for _, c := range m.closers {
		errs = append(errs, c())
	}
	if m.providers != nil {
		ctx, cancel := context.WithTimeout(context.Background(), exportTimeout)
		defer cancel()
		errs = append(errs, m.providers.close(ctx))
	}
	return errors.Join(errs...)
}
