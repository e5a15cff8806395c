package benchmarks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// siblings are calls through groups with many and with few equivalent endpoints.
var siblings = []subject{among(64, 0), among(2, 0), among(64, 1024)}

// among returns calls to n endpoints, each with one of so many affinity keys, if any.
func among(n, keys int) subject {
	name := fmt.Sprintf("%d endpoints", n)
	if keys > 0 {
		name += " and a key"
	}
	return subject{name, func(tb testing.TB) func() {
		c := failover.Config{Cluster: cluster(tb)}
		for i := range n {
			c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: fmt.Sprint("pod-", i)})
		}
		g, err := failover.New("svc", c)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = g.Close() })
		ctx, fn := context.Background(), func(context.Context, failover.Endpoint) error { return nil }
		if keys == 0 {
			return func() { _ = g.Do(ctx, fn) }
		}
		var keyed []context.Context
		for key := range keys {
			keyed = append(keyed, failover.WithAffinity(ctx, fmt.Sprint(key)))
		}
		return func() { _ = g.Do(keyed[rand.IntN(keys)], fn) }
	}}
}

func BenchmarkSiblings(b *testing.B) { benchmark(b, siblings) }
