package scenarios

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

// These tests check docs/contract.md through the public API.

func TestOwnScheduleOutlastsARestart(t *testing.T) {
	p := retry.Policy{MaxAttempts: 5, BaseDelay: time.Second, MaxDelay: 30 * time.Second}
	for _, rate := range []time.Duration{1, 1000} {
		inBubble(t, func(t *testing.T) {
			g, s := grouptest.New(t, failover.Config{Retry: p}), downFor(5*time.Second, refusesConnections)
			var all sync.WaitGroup
			var failed atomic.Int64
			for range 12 * rate {
				all.Go(func() {
					if doWithin(t.Context(), g, 20*time.Second, s.serve) != nil {
						failed.Add(1)
					}
				})
				time.Sleep(time.Second / rate)
			}
			if all.Wait(); failed.Load() > 0 {
				t.Errorf("%d calls failed at %d a second", failed.Load(), rate)
			}
		})
	}
}

func TestEachTimeoutIsClassifiedOnceAndAlike(t *testing.T) {
	for _, timeout := range []error{context.DeadlineExceeded, os.ErrDeadlineExceeded, errors.New("canceling statement")} {
		inBubble(t, func(t *testing.T) {
			var asked int64
			g := grouptest.New(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second, Retryable: func(error) bool { asked++; return true }}})
			s := downFor(8*time.Second, func(ctx context.Context) error { <-ctx.Done(); return timeout })
			time.Sleep(time.Until(s.from))
			if err := doWithin(t.Context(), g, 30*time.Second, s.serve); err != nil || asked != s.attempts.Load() {
				t.Errorf("%v: the call returned %v, and Retryable ran %d times for %d failures", timeout, err, asked, s.attempts.Load())
			}
		})
	}
}

func TestCloseEndsABackoff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, began := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 8}}), time.Now()
		time.AfterFunc(time.Second, func() { _ = g.Close() })
		err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return retry.After(grouptest.ErrDown, 8*time.Second) })
		if !errors.Is(err, failover.ErrClosed) || !errors.Is(err, grouptest.ErrDown) || time.Since(began) != time.Second {
			t.Errorf("the call returned %v after %v", err, time.Since(began))
		}
	})
}

// A reload closes the old group during an attempt, or during the backoff after it.
func TestCloseKeepsShortRetries(t *testing.T) {
	const latency = 100 * time.Millisecond
	for _, policy := range []retry.Policy{{}, {MaxAttempts: 3}, {MaxAttempts: 3, BaseDelay: time.Second}} {
		for _, closeAt := range []time.Duration{latency / 2, latency + 1} {
			inBubble(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Retry: policy, Endpoints: []failover.Endpoint{{Name: "only"}}})
				time.AfterFunc(closeAt, func() { _ = g.Close() })
				err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
					time.Sleep(latency)
					if retry.Previous(ctx) < 2 {
						return grouptest.ErrDown
					}
					return nil
				})
				if err != nil {
					t.Errorf("%+v, closed after %v: %v", policy, closeAt, err)
				}
			})
		}
	}
}

func TestCloseLimitsTheSumOfBackoffs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, began := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 100}, Queue: failover.QueueConfig{MaxWait: -1}}), time.Now()
		err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
			_ = g.Close()
			return retry.After(grouptest.ErrDown, time.Second)
		})
		took := time.Since(began)
		if !errors.Is(err, failover.ErrClosed) || took < time.Second || took > 3*time.Second {
			t.Errorf("the call returned %v after %v", err, took)
		}
	})
}

func TestExplainStatesThePolicy(t *testing.T) {
	page, err := os.ReadFile("../../../docs/contract.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 3, AttemptTimeout: time.Second}}).Explain().Policy; !strings.Contains(string(page), "```\n"+got+"\n```") {
		t.Errorf("the manual does not show\n%s", got)
	}
	for want, c := range map[string]failover.Config{
		"10 s of an outage, and 30 s in all":        {},
		"slot: until the deadline, or 30 s without": {},
		"slot: up to 40 s, or 30 s without":         {Retry: retry.Policy{MaxAttempts: 2, AttemptTimeout: 20 * time.Second}},
		"5 s in all":                                {Queue: failover.QueueConfig{MaxWait: 5 * time.Second}, Retry: retry.Policy{MaxAttempts: 3}},
		"waiting: through 10 s of an outage":        {Retry: retry.Policy{BaseDelay: time.Second}, Budget: retry.BudgetConfig{Ratio: 0.2}},
		"for an unreachable server: 60 s (Await)":   {Await: time.Minute},
		"in an outage, not limited to two fifths":   {Queue: failover.QueueConfig{UntilClientDeadline: true}},
		"waiting: off":                              {Await: -1},
	} {
		if got := grouptest.New(t, c).Explain().String(); !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s", want, got)
		}
	}
}

func TestInvalidRequestDoesNotWaitForAnotherEndpoint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, began := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}}}), time.Now()
		grouptest.Trip(g, "a")
		err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return &attempts.UnsentError{Err: errServer} })
		if !errors.Is(err, errServer) || time.Since(began) > 0 {
			t.Errorf("the call returned %v after %v", err, time.Since(began))
		}
	})
}

func TestHedgeCountsTowardsMaxAttempts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{MaxAttempts: 2, Hedge: &retry.Hedge{Delay: time.Millisecond}}, Queue: failover.QueueConfig{MaxWait: time.Minute}})
		s := downFor(time.Hour, func(ctx context.Context) error { return answerIn(ctx, time.Second, serverFaults["503"](ctx)) })
		time.Sleep(time.Until(s.from))
		if _ = g.Do(t.Context(), s.serve); s.attempts.Load() != 2 {
			t.Errorf("%d requests were sent", s.attempts.Load())
		}
	})
}
