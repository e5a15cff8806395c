package otel_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

// TestDescriptiveSpanNames checks the names, and that backoff is in no attempt's span.
func TestDescriptiveSpanNames(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLabWith(t, otel.WithDescriptiveSpanNames())
		g := l.group(func(c *failover.Config) { c.Retry.BaseDelay = time.Second }, "https://user:secret@eu.example/v1")
		answer := inSequence(errDown)
		err := g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
			time.Sleep(callLatency)
			return answer(ctx, e)
		})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, s := range l.rec.Ended() {
			names = append(names, s.Name())
			if took := s.EndTime().Sub(s.StartTime()); (took == callLatency) != strings.HasPrefix(s.Name(), "attempt") {
				t.Errorf("%s took %v", s.Name(), took)
			}
		}
		wantLines(t, names, "attempt svc/eu.example", "attempt svc/eu.example", "call svc")
	})
}

// TestRejectionTextHasNoSecrets checks that the span of a rejected call has the text of its error, but
// only the host of a URL and no member's name.
func TestRejectionTextHasNoSecrets(t *testing.T) {
	l := newLab(t)
	hooks := l.Retry()
	err := &breaker.OpenError{Service: "svc", Endpoint: "https://user:secret@eu.example/v1", Source: inspect.SourceCluster, Outage: true, Evidence: evidence, Age: time.Second}
	hooks.CallEnd(hooks.CallStart(t.Context(), "svc"), retry.CallInfo{Service: "svc", Err: err})
	wantLines(t, []string{l.rec.Ended()[0].Status().Description},
		"breaker: call to svc/eu.example refused by the cluster: the shared circuit breaker is open")
}
