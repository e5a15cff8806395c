package otel

import (
	"context"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"time"

	api "go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace"

	"github.com/murmuration-go/murmuration/failover"
)

// spans starts spans. It stops asking a tracer that makes none, because even that would allocate on
// each call.
type spans struct {
	tracer trace.Tracer

	// still is the global provider at the time when the tracer made no span. It is not just a flag,
	// because the tracer may come from the global provider before the program has set its SDK. The
	// tracer is asked again once the global provider is another one.
	still atomic.Pointer[trace.TracerProvider]
	made  atomic.Bool // a span has been made
}

// askAgain is the average number of calls after which a tracer that made no spans is asked again. It
// may make some for a reason that cannot be seen from here, such as an agent that attaches to the
// process.
const askAgain = 1024

// idle reports whether begin would make no span.
func (s *spans) idle() bool {
	p := s.still.Load()
	return p != nil && *p == api.GetTracerProvider() && rand.Uint32()%askAgain != 0
}

// begin starts a span. If the tracer makes none, it returns nil and the context unchanged. A span that
// is not sampled is not nil, because its context keeps the spans below it from being sampled.
func (s *spans) begin(ctx context.Context, name string, opts []trace.SpanStartOption) (context.Context, trace.Span) {
	global := api.GetTracerProvider() // read before Start, in case the program is just setting it
	parent := trace.SpanContextFromContext(ctx).SpanID()
	with, span := s.tracer.Start(ctx, name, opts...)
	if !span.IsRecording() && span.SpanContext().SpanID() == parent {
		if reflect.TypeOf(global).Comparable() {
			s.still.Store(&global)
		}
		return ctx, nil
	}
	if !s.made.Load() {
		s.made.Store(true)
	}
	if s.still.Load() != nil {
		s.still.Store(nil)
	}
	return with, span
}

// scope is the context of a call or an attempt, together with what is known about it. It is a context
// itself, rather than a value in one, to need a single allocation.
type scope struct {
	context.Context //nolint:containedctx // it is a context itself
	key             any
	span            trace.Span // nil if there is none
	start           time.Duration
	number          int // the attempt's, from 1

	// These fields are for calls. They are atomic because the hooks of one call may run on several
	// goroutines.
	wait     atomic.Int64 // how long the call waits before its next attempt, in nanoseconds
	waitFrom atomic.Int64 // the clock reading at which that wait began
	refused  atomic.Bool  // the span has the reason of a refusal or a diversion
	hedged   atomic.Bool  // a hedge was sent, and no attempt has succeeded since
	left     atomic.Pointer[failover.DivertedError]
}

// The keys of scopes contain their Telemetry, so that two of them can record the same call.
type (
	callScope    struct{ *Telemetry }
	attemptScope struct{ *Telemetry }
)

func (s *scope) Value(key any) any {
	if key == s.key {
		return s
	}
	return s.Context.Value(key)
}

func (s *scope) String() string { return "murmuration scope" }

// scopeOf returns the innermost scope with the key, or nil.
func scopeOf(ctx context.Context, key any) *scope {
	s, _ := ctx.Value(key).(*scope)
	return s
}

// recording reports whether there is a span to write to.
func (s *scope) recording() bool { return s != nil && s.span != nil && s.span.IsRecording() }

// call returns the scope of the call that a context belongs to, or nil unless that has a span to write to.
func (t *Telemetry) call(ctx context.Context) *scope {
	if t.spans.made.Load() {
		if c := scopeOf(ctx, callScope{t}); c.recording() {
			return c
		}
	}
	return nil
}
