package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestCallsWithoutTime has a process that notices events late, as one that is starved of CPU does.
// Some calls have a deadline of one millisecond, which no server can meet, and must not count
// against the endpoint.
func TestCallsWithoutTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		call := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
				select {
				case <-time.After(5 * time.Millisecond):
					return nil
				case <-ctx.Done():
					time.Sleep(50 * time.Millisecond)
					return ctx.Err()
				}
			})
		}
		for range 20 {
			if err := call(time.Second); err != nil {
				t.Fatal(err)
			}
		}
		for range 100 {
			_ = call(time.Millisecond)
		}
		if err := call(time.Second); err != nil {
			t.Error(err)
		}
	})
}
