package gossip_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
)

// This example joins two members on one host. Members on several hosts need Keys.
func ExampleJoin() {
	ctx := context.Background()
	quiet := slog.New(slog.DiscardHandler)

	leave := func(c *gossip.Cluster) { // a member that only closes looks crashed to the others
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = c.Leave(ctx)
		_ = c.Close()
	}

	first, err := gossip.Join(ctx, gossip.Config{Cluster: "shop", Bind: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer leave(first)

	second, err := gossip.Join(ctx, gossip.Config{
		Cluster: "shop",
		Bind:    "127.0.0.1:0",
		Seeds:   []string{first.Addr()},
		Zone:    "eu-west-1a",
		Logger:  quiet,
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer leave(second)

	// A program need not wait like this, because its groups work while the cluster forms.
	for len(first.Members()) < 2 {
		time.Sleep(10 * time.Millisecond)
	}
	for _, m := range first.Members() {
		if !m.Self {
			fmt.Println("the other member is in", m.Zone)
		}
	}
	// Output: the other member is in eu-west-1a
}

// Setting the same keys again does nothing, so a program can take up a mounted Secret by reading it
// every few seconds.
func ExampleCluster_setKeys() {
	renew := func(ctx context.Context, c *gossip.Cluster, file string) {
		for every := time.Tick(10 * time.Second); ; {
			key, err := os.ReadFile(file)
			if err == nil {
				err = c.SetKeys([][]byte{key})
			}
			if err != nil {
				slog.Error("the key stays as it was", "error", err)
			}
			select {
			case <-every:
			case <-ctx.Done():
				return
			}
		}
	}
	_ = renew // go renew(ctx, cluster, "/etc/gossip/gossip.key")
}

// Validate reports all faults at once, each with the name of its field.
func ExampleConfig_Validate() {
	err := gossip.Config{Bind: "0.0.0.0:7960", AllowPlaintext: true, Seeds: []string{"shop"}}.Validate()
	fmt.Println(err)
	// Output:
	// gossip: Config.Cluster is empty; all members must set the same name, here or in GOSSIP_CLUSTER if the program calls FromEnvironment
	// gossip: Config.Seeds[0] "shop" has no port; use host:port, dns+name:port or dnssrv+name
}

// A nil *Cluster stands for "no cluster", and all methods work on it.
func ExampleCluster_none() {
	var none *gossip.Cluster
	h := none.Health()
	fmt.Println(h.Mode, "-", h.Reason)
	// Output: alone - no cluster: gossip.Join was not called or has failed; working with local rules
}

// Groups that are given the cluster share their breaker state and retry budget with the other
// replicas.
func Example() {
	ctx := context.Background()
	cluster, err := gossip.Join(ctx, gossip.Config{
		Cluster: "shop",
		Bind:    "127.0.0.1:0", // in production, set Seeds and Keys instead
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = errors.Join(cluster.Leave(ctx), cluster.Close()) }()

	payments, err := failover.New("payments", failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{Name: "eu", URL: "https://payments.example"}},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = payments.Close() }()

	for _, e := range cluster.Endpoints() {
		fmt.Printf("%s/%s is %s, with admit ratio %v\n", e.Service, e.Name, e.State, e.AdmitRatio)
	}
	// Output: payments/eu is closed, with admit ratio 1
}

// FromEnvironment fills only the fields that the program has left empty.
func ExampleConfig_FromEnvironment() {
	_ = os.Setenv("GOSSIP_SEEDS", "10.0.0.1:7960, 10.0.0.2:7960") // normally set by the deployment
	defer func() { _ = os.Unsetenv("GOSSIP_SEEDS") }()

	config := gossip.Config{Cluster: "shop"}
	if err := config.FromEnvironment(); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(config.Cluster, config.Seeds)
	// Output: shop [10.0.0.1:7960 10.0.0.2:7960]
}

// An operator signs an override, and any member can place it for the whole cluster. The command
// murmurctl does the same through a member's console.
func ExampleSignOverride() {
	public, private, err := ed25519.GenerateKey(nil) // see ParseOperator for stored keys
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	cluster, err := gossip.Join(ctx, gossip.Config{
		Cluster:   "shop",
		Bind:      "127.0.0.1:0",
		Operators: []ed25519.PublicKey{public},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = errors.Join(cluster.Leave(ctx), cluster.Close()) }()

	now := time.Now()
	signed, err := gossip.SignOverride(private, "shop", gossip.Override{
		Kind:     gossip.Drain,
		Service:  "payments",
		Endpoint: "eu",
		Author:   "alice",
		Reason:   "database maintenance",
		Issued:   now,
		Expires:  now.Add(time.Hour),
	})
	if err == nil {
		_, err = cluster.PlaceOverride(signed)
	}
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, o := range cluster.Overrides() {
		fmt.Printf("%v %s/%s: %s\n", o.Kind, o.Service, o.Endpoint, o.Reason)
	}
	// Output: drain payments/eu: database maintenance
}
