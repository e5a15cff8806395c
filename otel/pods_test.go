package otel_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/otel"
)

// find makes a group's lookups find some pods, the first of which is a, after a while.
func find(c *failover.Config, after time.Duration) {
	c.Discover = failover.ResolverFunc(func(ctx context.Context) ([]failover.Endpoint, error) {
		select {
		case <-time.After(after):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		return []failover.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}, nil
	})
}

// TestMetricsOfPods checks that metrics name discovered endpoints only with WithPods. Spans always
// name them, and metrics always name statically configured endpoints.
func TestMetricsOfPods(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, named := range []bool{false, true} {
			var option otel.Option
			if named {
				option = otel.WithPods()
			}
			l := newLabWith(t, option)
			g := l.group(func(c *failover.Config) { find(c, time.Second) }, "itself") // after the first call
			defer g.Close()
			call := func(n int) {
				for range n {
					if err := g.Do(t.Context(), inSequence(errDown)); err != nil {
						t.Fatal(err)
					}
				}
			}
			call(1)
			for range 10 { // in each round, all breakers admit calls again
				time.Sleep(time.Minute)
				call(20)
			}

			series := map[string]int{}
			for key := range l.metrics() {
				if name, rest, _ := strings.Cut(key, "endpoint="); strings.HasPrefix(name, "client.attempt.duration{") || strings.HasPrefix(name, "client.retry{") {
					endpoint, _, _ := strings.Cut(rest, " ")
					series[endpoint]++
				}
			}
			want := map[string]int{"itself": 3, "Config.Discover": 3} // attempts that fail, others, and retries
			if named {
				want = map[string]int{"itself": 3, "a": 3, "b": 3, "c": 3, "d": 3}
			}
			if !maps.Equal(series, want) {
				t.Errorf("with names %v: %v, want %v", named, series, want)
			}
			if all := strings.Join(l.spans(), "\n"); !strings.Contains(all, "endpoint=a ") || strings.Contains(all, "Config.Discover") {
				t.Errorf("with names %v, spans:\n%s", named, all)
			}
		}
	})
}

// TestObservedPods checks how metrics aggregate the endpoints discovered through one configuration
// entry, and that they count the ejected ones.
func TestObservedPods(t *testing.T) {
	l := newLab(t)
	m := join(t, gossip.Config{Hooks: l.Gossip()})
	g := l.group(func(c *failover.Config) { c.Cluster = m; find(c, 0) }, "itself")
	defer g.Close()
	found := make(chan struct{})
	once := sync.OnceFunc(func() { close(found) }) // Watch may report the same list twice
	stop := g.Watch(func(all []failover.Endpoint) {
		if len(all) == 4 {
			once()
		}
	})
	<-found
	stop()
	for i := range 8 {
		for _, pod := range []string{"a", "b"} {
			upstream.Resolve(m, "svc").Endpoint(pod).RecordCause(clock.Now(), []string{"payments ledger", "payments ledger", "payments ledger", "*"}[i%4])
		}
	}
	var got map[string]string
	clustertest.WithAdvice(upstream.Resolve(m, "svc"), map[string]model.Advice{
		"a": {AdmitRatio: 0, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Eject: model.RatioOf(.9), Fault: inspect.FaultHangs},
		"b": {AdmitRatio: model.AdmitAll, Eject: model.RatioOf(.9), Fault: inspect.FaultHangs},
	}, func() { got = l.metrics() })
	const of = "{endpoint=Config.Discover "
	for key, want := range map[string]string{
		"endpoint.phi" + of + "service=svc}":                        "0.75 1",
		"endpoint.retry_mode" + of + "retry_mode=all service=svc}":  "3 1",
		"endpoint.retry_mode" + of + "retry_mode=none service=svc}": "1 1",
		"breaker.open" + of + "service=svc}":                        "0 1",
		"endpoint.avoided{fault=hangs service=svc}":                 "2 {endpoint}",
		"endpoint.avoided{fault=fails service=svc}":                 "0 {endpoint}",
		"endpoint.avoided{fault=slow service=svc}":                  "0 {endpoint}",
		"endpoint.because{because=payments > ledger service=svc}":   "0.75 1",
	} {
		if got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
	for key := range got {
		for _, pod := range []string{"a", "b", "c", "d"} {
			if strings.Contains(key, fmt.Sprintf("endpoint=%s ", pod)) {
				t.Errorf("%s names a pod", key)
			}
		}
	}
}
