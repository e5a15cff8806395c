package benchmarks

import (
	"context"
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// siblings are calls through groups with many and with few equivalent endpoints.
var siblings = []subject{among(64), among(2)}

func among(n int) subject {
	return subject{fmt.Sprintf("%d endpoints", n), func(tb testing.TB) func() {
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
		return func() { _ = g.Do(ctx, fn) }
	}}
}

func BenchmarkSiblings(b *testing.B) { benchmark(b, siblings) }
