package breaker

import (
	"context"
	"testing"
	"testing/synctest"
)

// A bucket counts its successes elsewhere once it is busy, and loses none of them by that.
func TestBusyBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New("e", Config{FailureRatio: .5, ConsecutiveFailures: -1})
		const successes = busy + 100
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
