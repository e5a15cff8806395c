package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"net/http"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	attemptTimeout = time.Second
	maxIdleConns   = 16 // for each member and backend
)

// member is a replica of the calling service. It simulates a separate process.
type member struct {
	number    int // from 1
	zone      string
	providers *providers
	cluster   *gossip.Cluster
	clients   map[string]*testbed.Client // by the name of the service that they call
}

// newMember creates the member's telemetry, joins the cluster, and creates a client for each
// service.
func (f *fleet) newMember(ctx context.Context, number int, zone string) (_ *member, err error) {
	m := &member{number: number, zone: zone, clients: map[string]*testbed.Client{}}
	defer func() {
		if err != nil {
			_ = m.close()
		}
	}()
	if m.providers, err = newProviders(ctx, f.settings, number); err != nil {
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
		f.logIncident(number, r)
	}
	m.cluster, err = f.cluster.Join(ctx, gossip.Config{
		Cluster: "observe", Zone: zone,
		Operators: []ed25519.PublicKey{f.operator.public},
		Hooks:     hooks,
		Shadow:    f.shadow && number == 2,
	})
	if err != nil {
		return nil, err
	}
	// This is below the failover transport, so that each attempt gets its own CLIENT span.
	traced := func(base http.RoundTripper) http.RoundTripper {
		return failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
			return otelhttp.NewTransport(t.Resends(next), otelhttp.WithMeterProvider(m.providers.meters), otelhttp.WithTracerProvider(m.providers.tracers))
		})
	}

	endpoints := map[string][]failover.Endpoint{}
	for _, b := range f.backends {
		endpoints[b.service] = append(endpoints[b.service], failover.Endpoint{
			Name: b.name(), URL: b.server.URL(), Zone: b.zone, Capacity: capacity, Internal: true,
		})
	}
	for service, list := range endpoints {
		config := failover.Config{Endpoints: list, Cluster: m.cluster, Retry: retry.Policy{AttemptTimeout: attemptTimeout}}
		t.Instrument(&config)
		transport := testbed.NewTransport(maxIdleConns)
		transport.DialContext = f.dial
		c, err := testbed.NewClient(testbed.ClientConfig{Service: service, Group: &config, Transport: transport, Middleware: traced})
		if err != nil {
			return nil, err
		}
		m.clients[service] = c
	}
	return m, nil
}

const exportTimeout = 5 * time.Second // for exporting the last metrics and spans

// close leaves the cluster, closes the clients, and exports the last metrics and spans.
func (m *member) close() error {
	err := testbed.Leave(m.cluster)
	for _, c := range m.clients {
		c.Close()
	}
	if m.providers != nil {
		ctx, cancel := context.WithTimeout(context.Background(), exportTimeout)
		defer cancel()
		err = errors.Join(err, m.providers.close(ctx))
	}
	return err
}
