// Command standby is one replica of a service that reads from a primary Redis server or its standby.
// All replicas use the same server, and they fail over and back together. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/examples/databases/internal/replica"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
)

var (
	primary  = flag.String("primary", "", "`host:port` of the primary Redis server")
	standby  = flag.String("standby", "", "`host:port` of the standby Redis server")
	failback = flag.Duration("failback-after", 30*time.Second, "how long the primary must be healthy before a failback")
)

func main() { replica.Main("standby-example", run, primary, standby) }

func run(ctx context.Context, cluster *gossip.Cluster) error {
	clients := &pools{byName: map[string]*redis.Client{}}
	group, err := failover.New("redis", failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{Name: "primary", URL: *primary}, {Name: "standby", URL: *standby}},
		Retry:     retry.Policy{AttemptTimeout: time.Second}, // Without it, a hang is noticed late.
		ActivePassive: &failover.ActivePassive{
			TwoWay:        true, // The program only reads, and accepts an outdated value.
			FailbackAfter: *failback,
			HealthCheck: func(ctx context.Context, e failover.Endpoint) error {
				return clients.get(e).Ping(ctx).Err()
			},
		},
		Hooks: failover.Hooks{Switched: func(a failover.Active) {
			slog.Info("switched", "endpoint", a.Endpoint, "reason", a.Reason, "since", a.Since)
			clients.close(a.Previous)
		}},
	})
	if err != nil {
		return err
	}
	defer func() { _ = group.Close() }()
	slog.Info("started", "address", cluster.Addr())

	replica.Repeat(ctx, func() {
		value, err := read(group, clients, "greeting")
		slog.Info("call", "value", value, "error", err, "replicas", len(cluster.Members()))
	})
	return nil
}

// read returns the value of a key at the active server, or "" if the key does not exist.
func read(group *failover.Group, clients *pools, key string) (value string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second) // It outlasts a switch.
	defer cancel()
	err = group.Do(ctx, func(ctx context.Context, e failover.Endpoint) (err error) {
		began := time.Now()
		if value, err = clients.get(e).Get(ctx, key).Result(); errors.Is(err, redis.Nil) {
			err = nil // A missing key is not a failure of the server.
		}
		slog.Info("attempt", "endpoint", e.Name, "latency", time.Since(began), "error", err)
		return err
	})
	return value, err
}

// pools holds a go-redis client, and with it a connection pool, for each endpoint.
type pools struct {
	mu     sync.Mutex
	byName map[string]*redis.Client
}

// get returns the client of an endpoint, and opens it if necessary.
func (p *pools) get(e failover.Endpoint) *redis.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName[e.Name] == nil {
		// The group owns timeouts and retries. Those of go-redis would hide failures from it.
		p.byName[e.Name] = redis.NewClient(&redis.Options{
			Addr: e.URL, ContextTimeoutEnabled: true, MaxRetries: -1, DialerRetries: 1,
		})
	}
	return p.byName[e.Name]
}

// close closes the pool of an endpoint. Attempts in flight there fail, and the group retries them
// at the active endpoint. The next health check or call opens a new pool.
func (p *pools) close(name string) {
	p.mu.Lock()
	client := p.byName[name]
	delete(p.byName, name)
	p.mu.Unlock()
	if client != nil {
		_ = client.Close()
	}
}
