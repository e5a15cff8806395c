package tiers

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// The last service is down for 3.5 s of a deadline of 5 s, and the first makes a single attempt.
func TestAHandlerWaitsUntilItsClientsDeadline(t *testing.T) {
	for name, hop := range hops {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) })
				if failed, hints := restartBehind(t, hop, true); failed > 0 || hints > 0 {
					t.Errorf("with the setting, %d calls have failed, and %d errors name it", failed, hints)
				}
				// An HTTP call that has been sent returns its last response, and no error.
				if failed, hints := restartBehind(t, hop, false); failed < 20 || hints == 0 {
					t.Errorf("without the setting, %d calls have failed, and %d errors name it", failed, hints)
				}
			})
		})
	}
}

// restartBehind returns how many calls of the first service have failed, and how many errors in the middle
// service name the setting.
func restartBehind(t *testing.T, hop hop, untilClientDeadline bool) (failed, hints int32) {
	begins := time.Now().Add(2 * time.Second)
	config := failover.Config{Queue: failover.QueueConfig{UntilClientDeadline: untilClientDeadline}}
	last := hop(t, "last", config, func(ctx context.Context) error {
		if since := time.Since(begins); since >= 0 && since < 3500*time.Millisecond {
			return status.Error(codes.Unavailable, "restarting")
		}
		return work(ctx, 10*time.Millisecond)
	})
	var named atomic.Int32
	once := failover.Config{Retry: retry.Policy{MaxAttempts: 1}, Queue: failover.QueueConfig{MaxWait: 10 * time.Second}}
	middle := hop(t, "middle", once, func(ctx context.Context) error {
		err := last(ctx)
		if err != nil && strings.Contains(err.Error(), "Queue.UntilClientDeadline") {
			named.Add(1)
		}
		return err
	})
	failed = failedCalls(160, 5*time.Second, middle)
	return failed, named.Load()
}
