package breaker_test

import (
	"math"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestConcurrentSuccessesAreCounted checks that the failure ratio includes every success in the
// rolling window, although most of them take no lock.
func TestConcurrentSuccessesAreCounted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{Window: 10 * time.Second, ConsecutiveFailures: -1, FailureRatio: .5})
		succeed := func() {
			var all sync.WaitGroup
			for range 8 {
				all.Go(func() { times(50, b, nil) })
			}
			all.Wait()
		}
		succeed()
		time.Sleep(6 * time.Second)
		succeed()
		time.Sleep(5 * time.Second) // the first 400 have left the rolling window
		if times(399, b, errDown); b.State() != breaker.Closed {
			t.Fatalf("399 failures beside 400 successes leave it %v", b.State())
		}
		if times(1, b, errDown); b.State() != breaker.Open {
			t.Errorf("400 failures beside 400 successes leave it %v", b.State())
		}
	})
}

// TestDoAndAllowShareTheirState checks that calls by Do and by Allow are counted together.
func TestDoAndAllowShareTheirState(t *testing.T) {
	b := breaker.New("a", breaker.Config{})
	times(row-1, b, errDown)
	if done, err := b.Allow(); err != nil {
		t.Fatal(err)
	} else if done(errDown); b.State() != breaker.Open {
		t.Errorf("a row of failures leaves it %v", b.State())
	}
}

// TestOwnPathIsProbedEachSecond checks that a member probes its own broken path every
// second while the cluster sees others succeed all the time. Otherwise it waits for the
// OpenTimeout.
func TestOwnPathIsProbedEachSecond(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newAdvisor()
		config := in(c)
		config.OpenTimeout = 10 * time.Second
		b := breaker.New("a", config)
		times(row, b, errDown)
		time.Sleep(2 * time.Second)
		if got := times(5, b, nil); got != 0 {
			t.Fatalf("%d calls went while nobody knows better", got)
		}
		c.publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 2, HealthyUntil: math.MaxInt64, HealthyFrom: math.MinInt64})
		for range 5 {
			if got := times(5, b, errDown); got != 1 || b.State() != breaker.Open {
				t.Fatalf("%d probes, then %v", got, b.State())
			}
			time.Sleep(time.Second)
			if got := times(5, b, nil); got != 0 {
				t.Fatalf("%d probes within a second", got)
			}
			time.Sleep(1)
		}
		if got := times(5, b, nil); got != 5 || b.State() != breaker.Closed {
			t.Errorf("%d calls went once the path was whole, then %v", got, b.State())
		}
	})
}
