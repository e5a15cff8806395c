package failover_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

var errThrottledForGood = retry.Permanent(attempts.Mark{Throttled: true}.On(breaker.Neutral(grouptest.ErrDown)))

// One of three pods rejects four in five requests as throttled, and the calls cannot be repeated.
func TestAPodThatThrottlesAloneLosesItsShare(t *testing.T) {
	inFleets(t, failover.Config{Endpoints: grouptest.Named("a", "b", "c")}, []int{3, 10}, func(t testing.TB, groups []*failover.Group) {
		var requests atomic.Int32
		failed := callInTurn(groups, 1500, 20*ms, 10*time.Second, func(ctx context.Context, _ int, e failover.Endpoint) error {
			if e.Name == "a" && requests.Add(1)%5 != 0 {
				return errThrottledForGood
			}
			return succeedAfter(ctx, 20*ms)
		})
		if failed > 200 {
			t.Errorf("%d of 1,500 calls failed, want at most 200; without ejection, 400 do", failed)
		}
	})
}

// Every pod throttles one customer, who makes most of the calls.
func TestAThrottledCustomerEjectsNoPod(t *testing.T) {
	inFleets(t, failover.Config{Endpoints: grouptest.Named("a", "b", "c")}, []int{3}, func(t testing.TB, groups []*failover.Group) {
		var served [3]atomic.Int32
		failed := callInTurn(groups, 1500, 20*ms, 10*time.Second, func(ctx context.Context, call int, e failover.Endpoint) error {
			if call*37%100 < 60 {
				return errThrottledForGood
			}
			served[e.Name[0]-'a'].Add(1)
			return succeedAfter(ctx, 20*ms)
		})
		if failed != 900 {
			t.Errorf("%d calls failed, want only the customer's 900", failed)
		}
		for i := range served {
			if n := served[i].Load(); n < 120 {
				t.Errorf("pod %d served %d of the other 600 calls, want about a third", i, n)
			}
		}
	})
}

// Only one pod throttles a customer, who makes a fifth of the calls. The others may lack the capacity for
// the rest of its calls.
func TestAPodThatThrottlesOneCustomerKeepsTheOthers(t *testing.T) {
	inFleets(t, failover.Config{Endpoints: grouptest.Named("a", "b", "c")}, nil, func(t testing.TB, groups []*failover.Group) {
		var served atomic.Int32
		callInTurn(groups, 1500, 20*ms, 10*time.Second, func(ctx context.Context, call int, e failover.Endpoint) error {
			switch {
			case e.Name != "a":
			case call%5 == 0:
				return errThrottledForGood
			default:
				served.Add(1)
			}
			return succeedAfter(ctx, 20*ms)
		})
		if n := served.Load(); n < 250 {
			t.Errorf("the pod served %d of the other 1,200 calls, want about a third", n)
		}
	})
}

// A customer who makes a tenth of the calls is throttled everywhere, and the pod a fails a tenth of the
// rest, in short bursts.
func TestAThrottledCustomerKeepsNoBadPodInUse(t *testing.T) {
	config := failover.Config{Endpoints: grouptest.Named("a", "b", "c"), Retry: retry.Policy{MaxAttempts: 1}}
	inFleets(t, config, nil, func(t testing.TB, groups []*failover.Group) {
		var atBadPod, lost atomic.Int32
		callInTurn(groups, 6000, 20*ms, 2*time.Second, func(ctx context.Context, call int, e failover.Endpoint) error {
			if call%10 == 0 {
				return errThrottledForGood
			}
			if e.Name == "a" && atBadPod.Add(1)%30 < 3 {
				lost.Add(1)
				return grouptest.ErrDown
			}
			return succeedAfter(ctx, 10*ms)
		})
		if n := lost.Load(); n > 90 {
			t.Errorf("the others lost %d calls, want at most half of the 180 that they would lose without ejection", n)
		}
	})
}

// Each pod allows 26 calls a second and gets 20, so two cannot serve the calls of the third. The pod a
// throttles all calls for 2 s. It gets 40 calls in that time.
func TestAPodGetsItsCallsBackIfItsSiblingsThrottleThem(t *testing.T) {
	inFleets(t, failover.Config{Endpoints: grouptest.Named("a", "b", "c")}, []int{3}, func(t testing.TB, groups []*failover.Group) {
		limits := map[string]*rate.Limiter{"a": rate.NewLimiter(26, 13), "b": rate.NewLimiter(26, 13), "c": rate.NewLimiter(26, 13)}
		onset := time.Now().Add(10 * time.Second)
		failed := callInTurn(groups, 4200, time.Second/60, 10*time.Second, func(ctx context.Context, _ int, e failover.Endpoint) error {
			if age := time.Since(onset); e.Name == "a" && age >= 0 && age < 2*time.Second {
				return errThrottledForGood
			}
			if !limits[e.Name].Allow() {
				return errThrottledForGood
			}
			return succeedAfter(ctx, 10*ms)
		})
		if failed > 80 {
			t.Errorf("%d of 4,200 calls failed, want at most 80", failed)
		}
	})
}
