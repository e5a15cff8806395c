package benchmarks

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/budget"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
	"github.com/failsafe-go/failsafe-go/retrypolicy"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
)

var errDown = errors.New("down")

// cluster joins two members over loopback and returns the first.
func cluster(tb testing.TB) *gossip.Cluster {
	tb.Helper()
	return clusterOf(tb, 2)
}

func clusterOf(tb testing.TB, members int) *gossip.Cluster {
	tb.Helper()
	var seeds []string
	var first *gossip.Cluster
	for range members {
		c, err := gossip.Join(context.Background(), gossip.Config{
			Cluster: "benchmark", Bind: "127.0.0.1:0", Seeds: seeds, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = c.Close() })
		seeds = append(seeds, c.Addr())
		if first == nil {
			first = c
		}
	}
	return first
}

func group(tb testing.TB, c failover.Config) *failover.Group {
	tb.Helper()
	c.Endpoints = []failover.Endpoint{{Name: "primary"}}
	g, err := failover.New("svc", c)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = g.Close() })
	return g
}

// guarded returns the failsafe-go policies that match a Group: retries with a budget, around a
// breaker with the rule of package breaker. failsafe-go's consecutive-failure breaker makes a call
// a tenth cheaper, but tracks no failure ratio.
func guarded[R any](retries retrypolicy.Builder[R], failure func(R, error) bool) []failsafe.Policy[R] {
	b := circuitbreaker.NewBuilder[R]().WithFailureRateThreshold(.5, 20, 10*time.Second).WithDelay(10 * time.Second)
	if failure != nil {
		b = b.HandleIf(failure)
	}
	return []failsafe.Policy[R]{retries.WithBudget(budget.New()).Build(), b.Build()}
}

// subject is one side of a comparison: a prepared call that is safe for concurrent use.
type subject struct {
	name string
	make func(testing.TB) func()
}

// prepare sets up the named subject and returns its call.
func prepare(tb testing.TB, subjects []subject, name string) func() {
	tb.Helper()
	for _, s := range subjects {
		if s.name == name {
			return s.make(tb)
		}
	}
	tb.Fatalf("no subject %q", name)
	return nil
}

// benchmark measures each subject on one goroutine, and on as many as there are
// processors.
func benchmark(b *testing.B, subjects []subject) {
	for _, s := range subjects {
		b.Run(s.name, func(b *testing.B) {
			call := s.make(b)
			b.ReportAllocs()
			for b.Loop() {
				call()
			}
		})
	}
	for _, s := range subjects {
		b.Run("parallel/"+s.name, func(b *testing.B) {
			call := s.make(b)
			b.ReportAllocs()
			b.ResetTimer()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					call()
				}
			})
		})
	}
}
