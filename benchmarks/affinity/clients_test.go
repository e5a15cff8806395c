package affinity

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	_ "google.golang.org/grpc/xds" // registers ring_hash and the outlier detection

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A replica makes one call for a key.
type replica func(ctx context.Context, key string) error

// A client starts the replicas that call the pods with the given addresses.
type client struct {
	name  string
	start func(tb testing.TB, addresses []string, dialer grpc.DialOption) []replica
}

var (
	keyless        = client{"Murmuration, no key", murmuration{}.start}
	keyed          = client{"**Murmuration, key**", murmuration{keyed: true}.start}
	keylessCluster = client{"Murmuration in a cluster, no key", murmuration{cluster: true}.start}
	keyedCluster   = client{"**Murmuration in a cluster, key**", murmuration{keyed: true, cluster: true}.start}

	// Each algorithm of the outlier detection is off unless the config names it. Its default volumes
	// exceed what a replica sends to a pod here, so the tuned config lowers them.
	ringHashDefault = client{"grpc-go `ring_hash`, default outlier detection", ringHash(`
		"successRateEjection": {}, "failurePercentageEjection": {"enforcementPercentage": 100}`).start}
	ringHashTuned = client{"grpc-go `ring_hash`, tuned outlier detection", ringHash(`
		"interval": "1s", "maxEjectionPercent": 50, "successRateEjection": {},
		"failurePercentageEjection": {"enforcementPercentage": 100, "threshold": 40, "requestVolume": 2}`).start}
)

// murmuration is a group with the defaults, whose calls are idempotent.
type murmuration struct{ keyed, cluster bool }

func (m murmuration) start(tb testing.TB, addresses []string, dialer grpc.DialOption) (all []replica) {
	var config failover.Config
	for _, address := range addresses {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{Name: address, URL: "passthrough:///" + address})
	}
	var members []*gossip.Cluster
	if m.cluster {
		members = live.Form(tb, replicas, gossip.Config{Cluster: "affinity"})
	}
	for i := range replicas {
		if m.cluster {
			config.Cluster = members[i]
		}
		g, err := failover.New("cache", config)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = g.Close() })
		conn, err := testbed.Dial(g, dialer)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = conn.Close() })
		all = append(all, func(ctx context.Context, key string) error {
			if m.keyed {
				ctx = failover.WithAffinity(ctx, key)
			}
			return get(ctx, conn, key)
		})
	}
	return all
}

// ringHash is grpc-go's ring_hash with retries, below outlier detection with these settings.
type ringHash string

const ringHashConfig = `{
	"loadBalancingConfig": [{"outlier_detection_experimental": {
		%s, "childPolicy": [{"ring_hash_experimental": {"requestHashHeader": "key"}}]
	}}],
	"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 3, "initialBackoff": "0.01s", "maxBackoff": "2s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]
	}}]
}`

func (detection ringHash) start(tb testing.TB, addresses []string, dialer grpc.DialOption) (all []replica) {
	var pods resolver.State
	for _, address := range addresses {
		pods.Endpoints = append(pods.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: address}}})
	}
	for range replicas {
		r := manual.NewBuilderWithScheme("pods")
		r.InitialState(pods)
		conn, err := grpc.NewClient("pods:///cache", grpc.WithResolvers(r), dialer, testbed.Plaintext(),
			grpc.WithDefaultServiceConfig(fmt.Sprintf(ringHashConfig, detection)))
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = conn.Close() })
		all = append(all, func(ctx context.Context, key string) error {
			return get(metadata.AppendToOutgoingContext(ctx, "key", key), conn, key)
		})
	}
	return all
}

func get(ctx context.Context, conn grpc.ClientConnInterface, key string) error {
	_, err := testpb.NewTestServiceClient(conn).UnaryCall(ctx, &testpb.SimpleRequest{Payload: &testpb.Payload{Body: []byte(key)}})
	return err
}
