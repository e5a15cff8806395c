package otel_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestStandaloneProcess checks that a process without a cluster records the same spans and metrics
// as a member: for rejected calls, current restrictions and incidents. Their source is local.
func TestStandaloneProcess(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		var hangs atomic.Bool
		g := l.group(func(c *failover.Config) {
			c.Retry.AttemptTimeout, c.Retry.MaxAttempts, c.Budget = time.Second, 1, retry.BudgetConfig{}
		}, "eu")
		run := func(lasts time.Duration) {
			var calls sync.WaitGroup
			for began := time.Now(); time.Since(began) < lasts; time.Sleep(10 * time.Millisecond) {
				calls.Go(func() {
					_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
						if !hangs.Load() {
							time.Sleep(time.Millisecond)
							return nil
						}
						<-ctx.Done()
						return ctx.Err()
					})
				})
			}
			calls.Wait()
		}
		has := func(when string, all map[string]string, names ...string) {
			t.Helper()
			for _, name := range names {
				if v := all[name]; v == "" || strings.HasPrefix(v, "0 ") {
					t.Errorf("%s %s is %q, among\n%s", when, name, v, strings.Join(slices.Sorted(maps.Keys(all)), "\n"))
				}
			}
		}
		run(5 * time.Second)
		has("while all is well", l.metrics(), "endpoint.phi{endpoint=eu service=svc}", "endpoint.retry_mode{endpoint=eu retry_mode=all service=svc}")
		hangs.Store(true)
		run(5 * time.Second)
		during := l.metrics()
		has("in an incident", during, "endpoint.window{endpoint=eu service=svc}",
			"client.call.refusal{decided_by=local service=svc}", "breaker.refusal{decided_by=local endpoint=eu service=svc}")
		if phi := during["endpoint.phi{endpoint=eu service=svc}"]; !strings.HasPrefix(phi, "0.0") {
			t.Errorf("in an incident phi is %s", phi)
		}
		hangs.Store(false)
		run(time.Minute)
		has("after an incident", l.metrics(), "incident.duration{decided_by=local endpoint=eu service=svc shadow=false}")
		spans := l.spans()
		for _, want := range []string{"murmuration.incident ", "murmuration.call "} {
			if !slices.ContainsFunc(spans, func(s string) bool {
				return strings.HasPrefix(s, want) && strings.Contains(s, " decided_by=local ") && strings.Contains(s, " evidence.failures=") && (strings.Contains(s, "phi=0.0") || strings.Contains(s, "e-05"))
			}) {
				t.Errorf("no span %swith the reason", want)
			}
		}
		_ = g.Close()
	})
}
