package retry_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// These tests run retry.Do, without a breaker or a failover.Group, on real members in virtual time.

var errFleetServer = errors.New("server error")

// budgetFleet has a policy with a clustered Budget for each member.
type budgetFleet struct {
	busy []retry.Policy
	idle []retry.Policy // make no calls in run

	pending               sync.WaitGroup
	calls, first, retries atomic.Int64
}

// inBudgetFleet runs a test with five busy members and the given number of idle ones, after 10 s of
// successful calls.
func inBudgetFleet(t *testing.T, idle int, test func(testing.TB, *budgetFleet)) {
	const busy = 5
	live.InFleet(t, busy+idle, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		var policies []retry.Policy
		for _, m := range members {
			policies = append(policies, retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{Service: "payments", Cluster: m})})
		}
		f := &budgetFleet{busy: policies[:busy], idle: policies[busy:]}
		defer f.pending.Wait()
		f.run(10*time.Second, func() error { return nil })
		test(t, f)
	})
}

// run starts 50 calls per second in total for d, whose attempts return the result of answer. It
// first resets the counts.
func (f *budgetFleet) run(d time.Duration, answer func() error) {
	for _, n := range []*atomic.Int64{&f.calls, &f.first, &f.retries} {
		n.Store(0)
	}
	for i := range arrival.Every(20*time.Millisecond, d) {
		f.calls.Add(1)
		f.pending.Go(func() {
			count := &f.first
			_ = retry.Do(context.Background(), f.busy[i%len(f.busy)], func(context.Context) error {
				count.Add(1)
				count = &f.retries
				time.Sleep(10 * time.Millisecond)
				return answer()
			})
		})
	}
}

// pushBack runs calls for 2 s, of which a quarter get a Retry-After, and returns the end of that
// pause. The other calls succeed, so there is no outage.
func (f *budgetFleet) pushBack() (end time.Time) {
	end = time.Now().Add(6 * time.Second)
	var responses atomic.Int64
	f.run(2*time.Second, func() error {
		if left := time.Until(end); left > 0 && responses.Add(1)%4 == 0 {
			return retry.After(errFleetServer, left)
		}
		return nil
	})
	return end
}

// succeedOnce makes a successful call. The member then reports about the endpoint, so the
// aggregators send it their verdicts directly.
func succeedOnce(t testing.TB, policy retry.Policy) {
	t.Helper()
	if err := retry.Do(t.Context(), policy, func(context.Context) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

// failOnce makes a call whose first attempt fails, and returns when each attempt began.
func failOnce(ctx context.Context, policy retry.Policy) (began []time.Time, err error) {
	err = retry.Do(ctx, policy, func(context.Context) error {
		if began = append(began, time.Now()); len(began) == 1 {
			return errFleetServer
		}
		return nil
	})
	return began, err
}

func TestSharedOutageStopsRetriesOfDo(t *testing.T) {
	inBudgetFleet(t, 1, func(t testing.TB, f *budgetFleet) {
		// Verdicts expire after 5 s, and only a member that reports is sure to get fresh ones.
		succeedOnce(t, f.idle[0])
		down := func() error { return errFleetServer }
		f.run(3*time.Second, down)
		f.run(10*time.Second, down)
		if calls, first, retries := f.calls.Load(), f.first.Load(), f.retries.Load(); first != calls || retries != 0 {
			t.Errorf("%d calls made %d first attempts and %d retries, want all first attempts and no retry", calls, first, retries)
		}
		if began, err := failOnce(t.Context(), f.idle[0]); len(began) != 1 || !errors.Is(err, retry.ErrRetriesOff) || !errors.Is(err, errFleetServer) {
			t.Errorf("during the outage the idle member made %d attempts: %v", len(began), err)
		}

		f.run(2*time.Second, func() error { return nil })
		if began, err := failOnce(t.Context(), f.idle[0]); len(began) != 2 || err != nil {
			t.Errorf("after the recovery the idle member made %d attempts: %v", len(began), err)
		}
	})
}

func TestDoSharesRetryAfter(t *testing.T) {
	inBudgetFleet(t, 1, func(t testing.TB, f *budgetFleet) {
		succeedOnce(t, f.idle[0])
		end := f.pushBack()
		called := time.Now()
		began, err := failOnce(t.Context(), f.idle[0])
		if len(began) != 2 || err != nil {
			t.Fatalf("the member that was not told made %d attempts: %v", len(began), err)
		}
		if !began[0].Equal(called) {
			t.Errorf("its first attempt waited for %v", began[0].Sub(called))
		}
		if late := began[1].Sub(end); late < -time.Second/2 || late > 4*time.Second {
			t.Errorf("its retry began %v after the end of the pause", late)
		}
	})
}

// Members that have never called the service learn of a pause only by gossip, unless they are among
// the three aggregators. Gossip is probabilistic and misses a member in under 1 % of the runs, so
// the test allows two misses. Without gossip, at least five members would miss the pause.
func TestRetryAfterIsGossipedToIdleMembers(t *testing.T) {
	const idle, allowedMisses = 8, 2
	inBudgetFleet(t, idle, func(t testing.TB, f *budgetFleet) {
		end := f.pushBack()
		// A call whose deadline comes before the end of the pause gets no retry.
		ctx, cancel := context.WithDeadline(t.Context(), end.Add(-time.Second))
		defer cancel()
		missed := 0
		for _, policy := range f.idle {
			began, err := failOnce(ctx, policy)
			if len(began) > 1 {
				missed++
				continue
			}
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a call ended after %d attempts for another reason than the pause: %v", len(began), err)
			}
		}
		if missed > allowedMisses {
			t.Errorf("%d of %d idle members retried during the pause", missed, idle)
		}
	})
}
