package retry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestKeepTrying makes one call through a breaker that is open, to a server that is down for 20 s.
func TestKeepTrying(t *testing.T) {
	errOutage := errors.New("down")
	const outage = 20 * time.Second
	for name, tc := range map[string]struct {
		policy   retry.Policy
		breaker  breaker.Config
		deadline time.Duration
		err      error // of the server; errOutage if nil
		succeeds bool
		from, to time.Duration // when the call ends
		attempts int           // at most
	}{
		"the default":       {succeeds: true, from: outage, to: outage + 2*time.Second, attempts: 22},
		"an empty budget":   {policy: retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{Ratio: -1, Burst: -1})}, succeeds: true, from: outage, to: outage + 2*time.Second, attempts: 22},
		"an OpenTimeout":    {breaker: breaker.Config{OpenTimeout: 15 * time.Second}, succeeds: true, from: 30 * time.Second, to: 37 * time.Second, attempts: 2},
		"a deadline":        {deadline: 5 * time.Second, from: 4 * time.Second, to: 5 * time.Second, attempts: 10},
		"MaxAttempts":       {policy: retry.Policy{MaxAttempts: 2}, to: 5 * time.Second, attempts: 2},
		"a permanent error": {err: retry.Permanent(errOutage), to: 2 * time.Second, attempts: 1},
		"a long pause":      {err: retry.After(errOutage, time.Hour), to: 2 * time.Second, attempts: 1},
		"a short pause":     {err: retry.After(errOutage, 8*time.Second), succeeds: true, from: outage, to: 32 * time.Second, attempts: 4},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b, ctx := breaker.New("a", tc.breaker), t.Context()
				for b.State() == breaker.Closed {
					b.Report(errOutage)
				}
				if tc.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tc.deadline)
					defer cancel()
				}
				if tc.policy.KeepTrying = true; tc.err == nil {
					tc.err = errOutage
				}
				began, sent := time.Now(), 0
				err := retry.Do(ctx, tc.policy, func(ctx context.Context) error {
					return b.Do(ctx, func(context.Context) error {
						if sent++; time.Since(began) < outage {
							return tc.err
						}
						return nil
					})
				})
				if took := time.Since(began); (err == nil) != tc.succeeds || took < tc.from || took > tc.to || sent > tc.attempts {
					t.Errorf("after %v and %d attempts: %v", took, sent, err)
				}
				if e, ok := err.(*retry.Error); err != nil && (!ok || e.Attempts != sent || !errors.Is(err, errOutage)) {
					t.Errorf("after %d attempts: %v", sent, err)
				}
			})
		})
	}
}

func TestKeepTryingEndsWhenCancelled(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Hour, cancel)
		began := time.Now()
		err := retry.Do(ctx, retry.Policy{KeepTrying: true}, func(context.Context) error { return &breaker.OpenError{} })
		if !errors.Is(err, context.Canceled) || !errors.Is(err, breaker.ErrOpen) || !retry.NotSent(err) || time.Since(began) != time.Hour {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestKeepTryingSendsNothingWhileRetriesAreOff(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cluster := gossiptest.New()
		b := breaker.New("a", breaker.Config{Service: "svc", Cluster: cluster})
		policy := retry.Policy{KeepTrying: true, Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cluster})}
		cluster.RetriesOff("svc", "a")
		time.AfterFunc(time.Minute, func() { cluster.Well("svc", "a") })
		began, sent := time.Now(), 0
		err := retry.Do(t.Context(), policy, func(ctx context.Context) error {
			return b.Do(ctx, func(context.Context) error {
				if sent++; sent == 1 {
					return errors.New("down")
				}
				return nil
			})
		})
		if err != nil || time.Since(began) < time.Minute {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
