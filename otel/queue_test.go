package otel_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const queueLength = "client.queue.length{service=svc}"

// waitingGroup returns an instrumented group with one endpoint, whose calls wait by default.
func (l *lab) waitingGroup(c failover.Config) *failover.Group {
	l.tb.Helper()
	c.Endpoints, c.Logger = []failover.Endpoint{{Name: "a"}}, slog.New(slog.DiscardHandler)
	l.Instrument(&c)
	g, err := failover.New("svc", c)
	if err != nil {
		l.tb.Fatal(err)
	}
	l.tb.Cleanup(func() { _ = g.Close() })
	return g
}

func (l *lab) wantMetric(name, want string) {
	l.tb.Helper()
	if got := l.metrics()[name]; got != want {
		l.tb.Errorf("%s is %q, want %q", name, got, want)
	}
}

// TestCallThatWaited checks the spans and metrics of a call that waits twice, and that the
// program's own hook is still called.
func TestCallThatWaited(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		var c failover.Config
		var events []string
		var total time.Duration
		c.Retry.Hooks.Queued = func(_ context.Context, _ string, w inspect.QueueWait) {
			total += w.Duration
			events = append(events, fmt.Sprintf("murmuration.queued queue.reason=throttled queue.wait=%g", w.Duration.Seconds()))
		}
		g := l.waitingGroup(c)
		l.wantMetric(queueLength, "0 {call}")
		time.AfterFunc(time.Second/2, func() { l.wantMetric(queueLength, "1 {call}") })
		pause := retry.After(errDown, time.Second)
		if err := g.Do(t.Context(), inSequence(pause, pause)); err != nil || len(events) != 2 {
			t.Fatalf("the call has ended with %v after the waits %q", err, events)
		}

		spans := l.rec.Ended()
		call := spans[len(spans)-1]
		want := fmt.Sprintf("attempt_count=3 endpoint=a queue.reason=throttled queue.wait=%g service=svc", total.Seconds())
		wantLines(t, []string{attrs(call.Attributes())}, want)
		var got []string
		for _, e := range call.Events() {
			got = append(got, e.Name+" "+attrs(e.Attributes))
		}
		wantLines(t, got, events...)
		for _, s := range spans {
			wantLines(t, faults(s))
		}
		l.wantMetric("client.queue.wait{queue.reason=throttled service=svc}", fmt.Sprintf("1: %g s", total.Seconds()))
		l.wantMetric(queueLength, "0 {call}")
	})
}

func TestCallThatDidNotWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		if err := l.waitingGroup(failover.Config{}).Do(t.Context(), inSequence()); err != nil {
			t.Fatal(err)
		}
		if all := fmt.Sprint(l.spans(), l.metrics()); strings.Contains(all, "queue.wait") {
			t.Errorf("a wait was recorded: %s", all)
		}
	})
}

// TestAttemptSpansHaveTheRealWait checks that murmuration.wait is the time since the previous
// attempt or the start of the call, although the Wait hook gets only a lower bound for the queue.
func TestAttemptSpansHaveTheRealWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		g, up := l.waitingGroup(failover.Config{}), time.Now().Add(4*time.Second)
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() {
				err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
					if time.Sleep(time.Millisecond); time.Now().Before(up) {
						return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		calls.Wait()

		idleSince := map[string]time.Time{} // by the ID of the call's span
		for _, s := range l.rec.Started() {
			if s.Name() == "murmuration.call" {
				idleSince[s.SpanContext().SpanID().String()] = s.StartTime()
			}
			if s.Name() != "murmuration.attempt" {
				continue
			}
			call, got := s.Parent().SpanID().String(), 0.0
			for _, kv := range s.Attributes() {
				if kv.Key == "murmuration.wait" {
					got = kv.Value.AsFloat64()
				}
			}
			if want := s.StartTime().Sub(idleSince[call]); got != want.Seconds() {
				t.Errorf("an attempt after a wait of %v has %s", want, attrs(s.Attributes()))
			}
			idleSince[call] = s.EndTime()
		}
		if l.metrics()["client.queue.wait{queue.reason=unavailable service=svc}"] == "" {
			t.Error("no call has waited in the queue")
		}
	})
}

// TestQueueLengthInACluster also checks that the wait of a call that is cancelled is recorded.
func TestQueueLengthInACluster(t *testing.T) {
	l := newLab(t)
	c := failover.Config{Cluster: join(t, gossip.Config{Hooks: l.Gossip()})}
	c.Queue.MaxWait, c.Retry.MaxRetryAfter = time.Hour, time.Hour
	joined := make(chan struct{})
	c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) { close(joined) }
	g := l.waitingGroup(c)
	l.wantMetric(queueLength, "0 {call}")

	ctx, cancel := context.WithCancel(t.Context())
	var call sync.WaitGroup
	call.Go(func() { _ = g.Do(ctx, inSequence(retry.After(errDown, 10*time.Minute))) })
	<-joined
	l.wantMetric(queueLength, "1 {call}")
	cancel()
	call.Wait()
	l.wantMetric(queueLength, "0 {call}")
	if got := l.metrics()["client.queue.wait{queue.reason=throttled service=svc}"]; !strings.HasPrefix(got, "1: ") {
		t.Errorf("the histogram has %q, want one measurement", got)
	}
}
