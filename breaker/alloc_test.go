package breaker_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// TestCallsDoNotAllocate checks that neither a healthy call nor a refused one allocates.
func TestCallsDoNotAllocate(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	ctx := retry.WithFailFast(t.Context()) // otherwise calls would wait at the concurrency limit
	dimmed, full := newAdvisor(), newAdvisor()
	clustertest.FillLimit(full.endpoint(), time.Second)
	for name, b := range map[string]*breaker.Breaker{
		"healthy":               breaker.New("a", breaker.Config{}),
		"healthy in a cluster":  breaker.New("a", in(newCluster())),
		"open":                  breaker.New("a", breaker.Config{ConsecutiveFailures: 1}),
		"dimmed by the cluster": breaker.New("a", in(dimmed)),
		"no room":               breaker.New("a", in(full)),
	} {
		dimmed.publish(model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster})
		refused := name == "open" || name == "dimmed by the cluster" || name == "no room"
		if name == "open" {
			times(1, b, errDown)
		}
		fn := func(context.Context) error { return nil }
		for _, ctx := range []context.Context{ctx, priority.With(ctx, priority.Sheddable)} {
			var err error
			if n := testing.AllocsPerRun(500, func() { err = b.Do(ctx, fn) }); n != 0 {
				t.Errorf("%s, %v: %v allocations a call", name, priority.Of(ctx), n)
			}
			if (err != nil) != refused {
				t.Errorf("%s, %v: ended with %v", name, priority.Of(ctx), err)
			}
		}
	}
}
