package gossip_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// Each job fails once, so that the breaker opens and rejects further attempts.
func TestStatusCountsTheCallsOfRetryDoThatReturnAnError(t *testing.T) {
	const jobs = 15
	for want, policy := range map[uint64]retry.Policy{0: {KeepTrying: true}, jobs: {MaxAttempts: 1}} {
		live.InFleet(t, 1, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
			b := breaker.New("relay", breaker.Config{Service: "relay", Cluster: members[0]})
			defer b.Close()
			policy.Budget = retry.NewBudget(retry.BudgetConfig{Service: "relay", Cluster: members[0]})
			var all sync.WaitGroup
			for range jobs {
				all.Go(func() {
					result := errors.New("try later")
					_ = retry.Do(t.Context(), policy, func(ctx context.Context) error {
						return b.Do(ctx, func(context.Context) (err error) {
							err, result = result, nil
							return err
						})
					})
				})
			}
			all.Wait()
			time.Sleep(time.Second)
			if got := members[0].Services()[0].RecentFailures; got != want {
				t.Errorf("the status counts %d failed calls, want %d", got, want)
			}
		})
	}
}
