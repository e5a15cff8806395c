package health_test

import (
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// A process with negligible traffic lifts its concurrency limit at the first response after a stall.
// A process that sends as little because its other calls are queued must keep the limit.
func TestQueuedCallsCountAsTraffic(t *testing.T) {
	const (
		timeout  = time.Second
		latency  = 100 * time.Millisecond
		interval = 2 * time.Second // between requests
	)
	for _, tc := range []struct {
		name        string
		queued      int // calls for each request
		wantLimited bool
	}{
		{name: "no backlog", queued: 0, wantLimited: false},
		{name: "backlog", queued: 10, wantLimited: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				endpoint := upstream.NewService("payments").Endpoint("a")
				record := &health.Record{Shared: endpoint}
				send := func(requests int, outcome model.Outcome, took time.Duration) {
					for range requests {
						time.Sleep(interval - took)
						for range tc.queued {
							record.Reject(t.Context(), attempts.Of(t.Context()), errors.New("queued"))
						}
						permit, refusal := endpoint.Acquire(clock.Now(), endpoint.Advice(), upstream.Request{Timeout: timeout})
						time.Sleep(took)
						if refusal == limiter.None {
							endpoint.Release(clock.Now(), permit, outcome, took, timeout)
						}
					}
				}
				send(20, model.Success, latency)
				send(6, model.Slow, timeout)
				if record.LimiterState().Limit == 0 {
					t.Fatal("the stall has set no limit")
				}
				send(1, model.Success, latency)
				if limited := record.LimiterState().Limit > 0; limited != tc.wantLimited {
					t.Errorf("limited after one response: %t, want %t", limited, tc.wantLimited)
				}
			})
		})
	}
}
