package otel_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// canceledSoon returns a context that is canceled with a cause while a call is in flight.
func canceledSoon(ctx context.Context, cause error) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	time.AfterFunc(callLatency, func() { cancel(cause) })
	return ctx
}

// awaitCause returns the cause of the context, as net/http does.
func awaitCause(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// An errgroup cancels its context with the error of the call that has failed first. The other calls
// return that cause, but their spans and metrics must not describe it.
func TestCanceledCallRecordsNoOtherCallsError(t *testing.T) {
	for name, cause := range map[string]error{
		"no cause":        context.Canceled,
		"503":             &failoverhttp.StatusError{StatusCode: 503},
		"404":             &failoverhttp.StatusError{StatusCode: 404},
		"gRPC status":     coded(14),
		"deadline":        context.DeadlineExceeded,
		"attempt timeout": &retry.Error{Attempts: 1, Err: attempts.ErrTimeout},
		"budget":          &retry.Error{Attempts: 1, Err: errDown, Stop: retry.ErrBudgetExhausted},
		"rejection":       &breaker.OpenError{Service: "other", Endpoint: "b"},
		"cause chain":     attempts.Mark{Cause: "bank", Downstream: true}.On(errDown),
	} {
		for _, entry := range []string{"Group.Do", "retry.Do"} {
			t.Run(name+"/"+entry, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					l := newLab(t)
					g := l.group(nil, "a")
					defer g.Close()
					ctx := canceledSoon(t.Context(), cause)
					var err error
					if entry == "retry.Do" {
						err = retry.Do(ctx, retry.Policy{Hooks: l.Retry()}, awaitCause)
					} else {
						err = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return awaitCause(ctx) })
					}
					if !errors.Is(err, cause) {
						t.Errorf("the error %q does not wrap the cause", err)
					}
					for _, span := range l.spans() {
						wantOnlyCancellation(t, span)
					}
					for series := range l.metrics() {
						if strings.HasPrefix(series, "client.call.") || strings.HasPrefix(series, "client.attempt.") {
							wantOnlyCancellation(t, series)
						}
					}
					if s := g.Status(); s.RecentFailures > 0 || s.Cause != "" {
						t.Errorf("the status is %+v", s)
					}
					if x := fmt.Sprintf("%+v", g.Explain()); strings.Contains(x, "bank") {
						t.Errorf("Explain has the cause chain of the other call: %s", x)
					}
				})
			})
		}
	}
}

// wantOnlyCancellation checks the attributes of a span or of a series.
func wantOnlyCancellation(t *testing.T, line string) {
	t.Helper()
	if !strings.Contains(line, "error.type=canceled") {
		t.Errorf("%s: want the error.type canceled", line)
	}
	rest := strings.ReplaceAll(line, "stop=canceled", "")
	for _, foreign := range []string{"status_code", "decided_by", "because", "stop=", "failure"} {
		if strings.Contains(rest, foreign) {
			t.Errorf("%s: want no %s", line, foreign)
		}
	}
}

// The hooks of a stream run after its caller has read the error, and may have canceled the context.
func TestBrokenStreamKeepsItsErrorAfterCancellation(t *testing.T) {
	for _, cause := range []error{context.Canceled, coded(13)} {
		l := newLab(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		l.Retry().CallEnd(ctx, retry.CallInfo{Service: "svc", Attempts: 1, Err: coded(13)})
		if got := l.metrics(); got["client.call.duration{error.type=INTERNAL service=svc}"] == "" {
			t.Errorf("cause %v: %v", cause, got)
		}
	}
}

// The library itself cancels some attempts that have waited for too long.
func TestAttemptThatTheLibraryCancelsHasTimedOut(t *testing.T) {
	for _, cause := range []error{attempts.ErrTimeout, attempts.ErrFailedOver} {
		l := newLab(t)
		hooks, attempt := l.Retry(), retry.Attempt{Service: "svc", Number: 1}
		ctx, cancel := context.WithCancelCause(t.Context())
		ctx = hooks.AttemptStart(ctx, attempt)
		cancel(cause)
		hooks.AttemptEnd(ctx, attempt, ctx.Err())
		if got := l.metrics(); got["client.attempt.duration{error.type=timeout service=svc}"] == "" {
			t.Errorf("cause %v: %v", cause, got)
		}
	}
}
