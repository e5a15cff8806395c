package otel

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/gossip/membership"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/retry"
)

// queued adds an event to the span of a call that has just left the wait queue.
func (t *Telemetry) queued(ctx context.Context, _ string, w retry.QueueWait) {
	if c := t.call(ctx); c != nil {
		c.span.AddEvent(queuedEvent, trace.WithAttributes(queueAttributes(w)...))
		now := clock.Now()
		c.noteWait(now-w.Duration, now)
	}
}

// recordQueueWait records the total wait of a call that has ended. One measurement for each call,
// rather than for each wait, makes the histogram comparable with that of call durations.
func (t *Telemetry) recordQueueWait(ctx context.Context, service string, w retry.QueueWait) {
	if t.inst.queueWait.Enabled(ctx) {
		attrs := t.targets.get(service, "").and(queueReasonKey.String(w.Reason.String()))
		t.inst.queueWait.Record(ctx, w.Duration.Seconds(), attrs)
	}
	if c := t.call(ctx); c != nil {
		c.span.SetAttributes(queueAttributes(w)...)
	}
}

func queueAttributes(w retry.QueueWait) []attribute.KeyValue {
	return []attribute.KeyValue{
		queueWaitKey.Float64(w.Duration.Seconds()),
		queueReasonKey.String(w.Reason.String()),
	}
}

// queueGauge observes how many calls wait for each service that has one of the endpoints. A service
// without waiting calls is observed as 0, so that its series has no gaps.
func queueGauge(m *meter) func(metric.Observer, []membership.Endpoint, []membership.Queue) {
	length := m.count("murmuration.client.queue.length", "{call}" /* by service */, "Calls that are in the wait queue of this process.")
	return func(to metric.Observer, used []membership.Endpoint, queues []membership.Queue) {
		waiting := map[string]int64{} // by service, which may have several groups
		add := func(service string, n int) {
			if _, known := waiting[service]; known || len(waiting) < maxTargets {
				waiting[service] += int64(n)
			}
		}
		for _, q := range queues {
			add(q.Service, q.Waiting)
		}
		for i := range used {
			add(used[i].Service, 0)
		}
		for service, n := range waiting {
			length(to, n, about(service, "")...)
		}
	}
}
