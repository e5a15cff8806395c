package failover_test

import (
	"context"
	"io"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestBrokenResponsesOfABurst breaks half of the responses of a burst. No response begins between
// the breaks, so they look like consecutive failures. If they opened an only endpoint's breaker, its
// backlog would be the next burst.
func TestBrokenResponsesOfABurst(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a"}}})
		ctx := retry.WithFailFast(t.Context())
		for burst := range 3 {
			for range 100 {
				if err := g.Do(ctx, func(context.Context, failover.Endpoint) error { return nil }); err != nil {
					t.Fatalf("burst %d: %v", burst, err)
				}
			}
			for range 50 {
				g.Report("a", io.ErrUnexpectedEOF)
			}
		}
	})
}
