package breaker

import (
	"context"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestShardedBucketLosesNoSuccess checks that a busy bucket switches to a sharded counter without
// losing a count.
func TestShardedBucketLosesNoSuccess(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := New("e", Config{FailureRatio: .5, ConsecutiveFailures: -1})
		const successes = shardThreshold + 100
		for range successes {
			_ = b.Do(t.Context(), func(context.Context) error { return nil })
		}
		failures := 0
		for ; b.State() == Closed && failures <= successes; failures++ {
			_ = b.Do(t.Context(), func(context.Context) error { return errFailed })
		}
		if failures != successes {
			t.Errorf("opened after %d failures, want %d", failures, successes)
		}
	})
}
