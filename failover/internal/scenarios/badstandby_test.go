package scenarios

import (
	"context"
	"crypto/x509"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestBadStandbyDoesNotEndTheWait restarts a primary whose standby has a bad certificate. Calls must
// fare as they would without that standby.
func TestBadStandbyDoesNotEndTheWait(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 100 * time.Millisecond, 2 * time.Millisecond} {
		virtualtime.Test(t, func(t *testing.T) {
			g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "a"}, {URL: "b", Priority: 1}}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			back := time.Now().Add(4 * time.Second)
			send := func(_ context.Context, e failover.Endpoint) error {
				switch time.Sleep(time.Millisecond); {
				case e.URL == "b":
					return x509.UnknownAuthorityError{}
				case time.Now().Before(back):
					return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
				}
				return nil
			}
			var calls sync.WaitGroup
			for range 8 * time.Second / interval {
				time.Sleep(interval)
				calls.Go(func() {
					if err := g.Do(t.Context(), send); err != nil {
						t.Errorf("with a call every %v: %v", interval, err)
					}
				})
			}
			calls.Wait()
		})
	}
}
