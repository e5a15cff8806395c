package rootcause

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// sampledShare is the share of the requests that are traced. Tracing all of them would be slow.
const sampledShare = 0.2

// traces has the sampled requests. It is guarded by world.mu.
type traces map[trace.TraceID]*tracedRequest

type tracedRequest struct {
	deadline time.Time
	failedAt time.Duration // 0 unless it is a request of the entry service that has failed during the fault
	deepest  failedCall
}

type failedCall struct {
	tier             int
	service, because string
	rejected         bool
}

func (w *world) startTracing() {
	w.traces = traces{}
	w.tracer = sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.TraceIDRatioBased(sampledShare)), sdktrace.WithSpanProcessor(spanSink{w}))
}

func (w *world) startTrace(ctx context.Context) (context.Context, trace.Span) {
	ctx, span := w.tracer.Tracer("").Start(ctx, "request")
	if span.IsRecording() {
		w.locked(func() { w.traces[span.SpanContext().TraceID()] = &tracedRequest{deadline: time.Now().Add(w.deadline)} })
	}
	return ctx, span
}

func (w *world) noteFailedTrace(span trace.Span) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if request := w.traces[span.SpanContext().TraceID()]; request != nil {
		request.failedAt = w.now()
	}
}

// spanSink is a span processor that keeps the deepest failed call of each trace.
type spanSink struct{ w *world }

func (spanSink) OnStart(context.Context, sdktrace.ReadWriteSpan) {}
func (spanSink) Shutdown(context.Context) error                  { return nil }
func (spanSink) ForceFlush(context.Context) error                { return nil }

func (s spanSink) OnEnd(span sdktrace.ReadOnlySpan) {
	w := s.w
	labels := attribute.NewSet(span.Attributes()...)
	if span.Status().Code != codes.Error || labelOf(labels, "error.type") == "canceled" {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	request := w.traces[span.SpanContext().TraceID()]
	if request == nil {
		return // It is the span of an incident.
	}
	endedLate := request.deadline.Sub(span.EndTime()) < w.deadline/5
	if endedLate && span.EndTime().Sub(span.StartTime()) < w.deadline/5 {
		return // The call began when the time was nearly up, which a reader of the trace sees.
	}
	call := failedCall{
		service:  labelOf(labels, "murmuration.service"),
		because:  labelOf(labels, "murmuration.because"),
		rejected: labelOf(labels, "murmuration.decided_by") != "",
	}
	called := w.hosts[call.service][0]
	if called.optional {
		return // The reader also sees that the handler has gone on.
	}
	call.tier = called.tier
	saysMore := call.tier == request.deepest.tier && call.because != ""
	if call.tier > request.deepest.tier || saysMore {
		request.deepest = call
	}
}

// readTraces turns each trace of a failed request into a statement.
func (w *world) readTraces() {
	for _, request := range w.traces {
		call := request.deepest
		if request.failedAt == 0 || call.service == "" {
			continue
		}
		text := call.service + " is failing"
		if call.because != "" && call.because != "own" {
			text += lookAtEnd(call.because)
		} else if call.rejected {
			text = "the call to " + call.service + " was rejected"
		}
		w.add(statement{inSpans, request.failedAt, nil, call.service, text})
	}
}
