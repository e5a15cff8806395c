package main

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const attemptTimeout = time.Second

// member is a replica of the calling service. In production, it would be a separate process.
type member struct {
	*testbed.Client
	zone    int             // the zone that it runs in
	cluster *gossip.Cluster // nil with -alone
}

// newMember starts a member in a zone. Its spans are counted and then discarded.
func (f *fleet) newMember(ctx context.Context, zone int) (_ *member, err error) {
	m := &member{zone: zone}
	if !f.alone {
		if m.cluster, err = f.cluster.Join(ctx, gossip.Config{Cluster: "zones", Zone: zoneNames[zone]}); err != nil {
			return nil, err
		}
	}
	telemetry, err := f.spans.Telemetry()
	if err != nil {
		return nil, err
	}
	config := &failover.Config{
		Cluster: m.cluster,
		Zone:    zoneNames[zone],
		Retry:   retry.Policy{AttemptTimeout: attemptTimeout, Hooks: telemetry.Retry()},
		Breaker: breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:   recordRouting(f.zones, telemetry.Failover()),
	}
	for _, z := range f.zones {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{
			Name: z.name, URL: z.server.URL(), Zone: z.name, Capacity: z.Capacity, Internal: true,
		})
	}
	m.Client, err = testbed.NewClient(testbed.ClientConfig{Service: "backend", Group: config, GRPC: f.grpc})
	return m, err
}
