package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/cachepolicy"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
	"github.com/failsafe-go/failsafe-go/fallback"
	"github.com/failsafe-go/failsafe-go/retrypolicy"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry/lastgood"
)

// A read gets the value of a key, and a reader guards the reads of a server.
type (
	read   = func(ctx context.Context, key string) (string, error)
	reader = func(tb testing.TB, server read) read
)

// err503 is what the HTTP transport makes of that status.
var err503 = attempts.Mark{Unavailable: true}.On(errors.New("503"))

const freshFor = 5 * time.Second

func throughGroup(tb testing.TB, server read) read {
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = g.Close() })
	return func(ctx context.Context, key string) (string, error) {
		return failover.Value(ctx, g, func(ctx context.Context, _ failover.Endpoint) (string, error) { return server(ctx, key) })
	}
}

func throughLastGood(tb testing.TB, server read) read {
	c, err := lastgood.New(throughGroup(tb, server), lastgood.Config{FreshFor: freshFor, StaleFor: time.Hour, Definitive: func(error) bool { return false }})
	if err != nil {
		tb.Fatal(err)
	}
	return func(ctx context.Context, key string) (string, error) {
		v, _, err := c.Get(ctx, key)
		return v, err
	}
}

// freshKeys is an unbounded cache for failsafe-go, in which each key is its own value.
type freshKeys struct{ storedAt sync.Map }

func (c *freshKeys) Set(key, _ string) { c.storedAt.Store(key, time.Now()) }
func (c *freshKeys) Get(key string) (string, bool) {
	at, ok := c.storedAt.Load(key)
	return key, ok && time.Since(at.(time.Time)) < freshFor
}

// throughFailsafe falls back at once for known keys, and retries others until the deadline.
func throughFailsafe(_ testing.TB, server read) read {
	values := new(freshKeys)
	cache := cachepolicy.New(values)
	breaker := circuitbreaker.NewBuilder[string]().WithFailureThreshold(5).WithSuccessThreshold(1).WithDelay(500 * time.Millisecond).Build()
	patient := retrypolicy.NewBuilder[string]().WithMaxRetries(-1).WithDelay(100 * time.Millisecond).Build()
	return func(ctx context.Context, key string) (string, error) {
		policies := []failsafe.Policy[string]{cache, patient, breaker}
		if _, known := values.storedAt.Load(key); known {
			policies = []failsafe.Policy[string]{fallback.NewWithResult(key), cache, breaker}
		}
		return failsafe.With(policies...).WithContext(cachepolicy.ContextWithCacheKey(ctx, key)).Get(func() (string, error) { return server(ctx, key) })
	}
}

// readsInOutage makes 200 reads a second of 10,000 Zipf keys, and measures those that begin in an outage.
func readsInOutage(t *testing.T, through reader, outage time.Duration) (failedPercent float64, summary string) {
	const warmup, gap = 2 * time.Minute, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		start := time.Now().Add(warmup)
		down := func() bool { return time.Since(start) >= 0 && time.Since(start) < outage }
		var requests, failed, latency atomic.Int64
		get := through(t, func(_ context.Context, key string) (string, error) {
			time.Sleep(10 * time.Millisecond)
			if down() {
				requests.Add(1)
				return "", err503
			}
			return key, nil
		})
		keys := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, 9999)
		for range (warmup + outage + 5*time.Second) / gap {
			key, began, measured := fmt.Sprint(keys.Uint64()), time.Now(), down()
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				_, err := get(ctx, key)
				if !measured {
					return
				}
				latency.Add(time.Since(began).Milliseconds())
				if err != nil {
					failed.Add(1)
				}
			}()
			time.Sleep(gap)
		}
		time.Sleep(time.Minute)
		reads := int64(outage / gap)
		failedPercent = 100 * float64(failed.Load()) / float64(reads)
		summary = fmt.Sprintf("%.1f %% | %d ms | %d", failedPercent, latency.Load()/reads, requests.Load())
	})
	return failedPercent, summary
}

func TestReadsInAnOutage(t *testing.T) {
	fmt.Println("| outage | client | failed reads | mean latency | requests at the server |\n|---|---|---|---|---|")
	for _, outage := range []time.Duration{3 * time.Second, time.Minute} {
		measure := func(name string, through reader) float64 {
			failed, summary := readsInOutage(t, through, outage)
			fmt.Printf("| %.0f s | %s | %s |\n", outage.Seconds(), name, summary)
			return failed
		}
		measure("a group", throughGroup)
		if ours, theirs := measure("a group with lastgood", throughLastGood), measure("failsafe-go", throughFailsafe); ours > theirs+1 {
			t.Error("lastgood is over one point behind failsafe-go")
		}
	}
}

// BenchmarkCacheHit measures a fresh hit. failsafe-go has only its cache policy, with a fixed key.
func BenchmarkCacheHit(b *testing.B) {
	b.Run("lastgood", func(b *testing.B) {
		get := throughLastGood(b, func(_ context.Context, key string) (string, error) { return key, nil })
		for b.Loop() {
			get(b.Context(), "k")
		}
	})
	b.Run("failsafe", func(b *testing.B) {
		executor := failsafe.With(cachepolicy.NewBuilder(new(freshKeys)).WithKey("k").Build())
		for b.Loop() {
			executor.Get(func() (string, error) { return "k", nil })
		}
	})
}
