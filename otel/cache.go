package otel

import (
	"context"

	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/retry/lastgood"
)

// InstrumentCache makes a lastgood.Cache count its results by their source, under the name of the
// service whose responses it holds. c is a *lastgood.Config. Call it before lastgood.New. An
// OnResult that is already set is still called.
func (t *Telemetry) InstrumentCache(service string, c *lastgood.Config) {
	options := map[string][]metric.AddOption{} // They are prepared, so that a hit allocates nothing.
	for _, source := range []string{"fresh", "stale", "loaded", "shared", "failed"} {
		options[source] = []metric.AddOption{metric.WithAttributes(serviceKey.String(service), outcomeKey.String(source))}
	}
	own := c.OnResult
	c.OnResult = func(ctx context.Context, source string) {
		t.inst.cacheResult.Add(ctx, 1, options[source]...)
		if own != nil {
			own(ctx, source)
		}
	}
}
