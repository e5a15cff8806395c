package otel

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// queued adds an event to the span of a call that has just left the wait queue.
func (t *Telemetry) queued(ctx context.Context, _ string, w inspect.QueueWait) {
	if c := t.call(ctx); c != nil {
		c.span.AddEvent(queuedEvent, trace.WithAttributes(queueAttributes(w)...))
		now := clock.Now()
		c.noteWait(now-w.Duration, now)
	}
}

// recordQueueWait records the total wait of a call that has ended. One measurement for each call,
// rather than for each wait, makes the histogram comparable with that of call durations.
func (t *Telemetry) recordQueueWait(ctx context.Context, service string, w inspect.QueueWait) {
	if t.inst.queueWait.Enabled(ctx) {
		attrs := t.targets.get(service, "").and(queueReasonKey.String(w.Reason.String()))
		t.inst.queueWait.Record(ctx, w.Duration.Seconds(), attrs)
	}
	if c := t.call(ctx); c != nil {
		c.span.SetAttributes(queueAttributes(w)...)
	}
}

func queueAttributes(w inspect.QueueWait) []attribute.KeyValue {
	return []attribute.KeyValue{
		queueWaitKey.Float64(w.Duration.Seconds()),
		queueReasonKey.String(w.Reason.String()),
	}
}

// queueGauge observes how many calls wait for each service. A service without waiting calls is
// observed as 0, so that its series has no gaps.
func queueGauge(m *meter) func(metric.Observer, []failover.Status) {
	length := m.intGauge("murmuration.client.queue.length", "{call}" /* by service */, "Calls that are in the wait queue of this process.")
	return func(to metric.Observer, all []failover.Status) {
		waiting := map[string]int64{} // by service, which may have several groups
		for i := range all {
			if _, known := waiting[all[i].Service]; known || len(waiting) < maxTargets {
				waiting[all[i].Service] += int64(all[i].Waiting)
			}
		}
		for service, n := range waiting {
			length(to, n, observationAttrs(service, "")...)
		}
	}
}
