package failover_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestHeldCallsDoNotBlameAClosedBreaker(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a")})
		closed := func() bool { return grouptest.State(t, g, "a").State == breaker.Closed }
		var held atomic.Int64
		var calls sync.WaitGroup
		for range 200 {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				defer cancel()
				wasClosed := closed()
				err := g.Do(ctx, func(context.Context, failover.Endpoint) error {
					time.Sleep(time.Millisecond)
					return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
				})
				switch {
				case !errors.Is(err, breaker.ErrOpen):
				case strings.Contains(err.Error(), "the wait queue holds new calls"):
					held.Add(1)
				case strings.Contains(err.Error(), "circuit breaker is open") && wasClosed && closed():
					t.Errorf("the breaker is closed, but the error is %q", err)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		calls.Wait()
		if held.Load() == 0 {
			t.Error("no rejection names the wait queue")
		}
	})
}
