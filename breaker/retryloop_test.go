package breaker_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestTimeoutsOfTheRetryLoop checks that an attempt which has used up its Policy.AttemptTimeout is
// a failure to the breaker inside the loop, and not a cancellation by the caller, and that it is
// not taken for the caller's overall timeout.
func TestTimeoutsOfTheRetryLoop(t *testing.T) {
	const limit = usual + usual/2 // under twice the usual latency, at which a cancellation is neutral
	for name, tc := range map[string]struct {
		told   time.Duration // the breaker's own AttemptTimeout
		before time.Duration // time that the attempt spends before it reaches the breaker
		counts bool
	}{
		"unknown to the breaker": {counts: true},
		"known to the breaker":   {told: limit, counts: true},
		"mostly used elsewhere":  {before: usual},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cl := newCluster()
				c := in(cl)
				c.AttemptTimeout = tc.told
				b := breaker.New("a", c)
				call := func(before, takes time.Duration) {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					_ = retry.Do(ctx, retry.Policy{MaxAttempts: 1, AttemptTimeout: limit}, func(ctx context.Context) error {
						time.Sleep(before)
						return b.Do(ctx, func(ctx context.Context) error {
							select {
							case <-time.After(takes):
								return nil
							case <-ctx.Done():
								return ctx.Err()
							}
						})
					})
				}
				for range 100 {
					call(0, usual)
				}
				call(tc.before, never)
				if n := cl.endpoint().Sample().Totals.FailSlow; n > 1 || (n == 1) != tc.counts {
					t.Errorf("%d slow failures", n)
				}
				if m := cl.endpoint().Timing().Mismatch(); m.CallerTimeout != 0 {
					t.Errorf("callers are said to wait for %v only", m.CallerTimeout)
				}
			})
		})
	}
}

// TestJobTimeoutIsNotCallTimeout checks that the timeout of a job is not taken for that of the
// calls that it makes.
func TestJobTimeoutIsNotCallTimeout(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cl := newCluster()
		b := breaker.New("a", in(cl))
		_ = retry.Do(t.Context(), retry.Policy{MaxAttempts: 1, AttemptTimeout: time.Hour}, func(ctx context.Context) error {
			time.Sleep(time.Second)
			return b.Do(ctx, func(context.Context) error { time.Sleep(8 * time.Second); return errDown })
		})
		if n := cl.endpoint().Sample().Totals.FailSlow; n != 1 {
			t.Errorf("%d slow failures after 8 s, want 1", n)
		}
	})
}

func TestRetryLoopFailsFastOnlyInALongOutage(t *testing.T) {
	t.Run("local", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", breaker.Config{})
			defer b.Close()
			checkBackoffsInOutages(t, &breakerFleet{busy: []*breaker.Breaker{b}})
		})
	})
	t.Run("shared", func(t *testing.T) { inBreakerFleet(t, 3, checkBackoffsInOutages) })
}

func checkBackoffsInOutages(t testing.TB, f *breakerFleet) {
	backsOff := func(p retry.Policy) (waited bool) {
		var rejection error
		for !errors.Is(rejection, breaker.ErrOpen) { // A call may be a probe.
			rejection = f.busy[0].Do(t.Context(), f.serve)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		time.AfterFunc(time.Millisecond, cancel)
		_ = retry.Do(ctx, p, func(context.Context) error { return rejection })
		return ctx.Err() != nil
	}
	short, long := retry.Policy{MaxAttempts: 3, BaseDelay: time.Second}, retry.Policy{MaxAttempts: 20, BaseDelay: time.Second}
	for outage := range 2 {
		f.down.Store(true)
		f.run(8 * time.Second)
		if !backsOff(short) {
			t.Errorf("outage %d: a call fails fast after 8 s", outage)
		}
		f.run(17 * time.Second)
		if backsOff(short) {
			t.Errorf("outage %d: a call backs off after 25 s", outage)
		}
		if !backsOff(long) || !backsOff(retry.Policy{KeepTrying: true}) {
			t.Errorf("outage %d: a patient call fails fast after 25 s", outage)
		}
		f.down.Store(false)
		f.run(30 * time.Second)
	}
}
