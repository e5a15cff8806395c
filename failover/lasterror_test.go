package failover_test

import (
	"context"
	"crypto/x509"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestEveryErrorInAnOutageNamesTheCause(t *testing.T) {
	for cause, longest := range map[error]time.Duration{
		&net.OpError{Op: "dial", Err: grouptest.ErrDown}:                   5 * time.Second,
		&net.OpError{Op: "dial", Err: &net.AddrError{Err: "invalid port"}}: 500 * time.Millisecond,
		x509.UnknownAuthorityError{}:                                       500 * time.Millisecond,
	} {
		for _, endpoints := range [][]failover.Endpoint{grouptest.Named("a"), grouptest.Named("a", "b"), {{Name: "a"}, {Name: "b", Priority: 1, Capacity: 1}}} {
			virtualtime.Test(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Endpoints: endpoints})
				var calls sync.WaitGroup
				for range 60 {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
						defer cancel()
						began := time.Now()
						err := g.Do(ctx, func(context.Context, failover.Endpoint) error { return cause })
						if took := time.Since(began); took > longest || !strings.Contains(err.Error(), cause.Error()) {
							t.Errorf("%d endpoints that fail with %q: after %v: %v", len(endpoints), cause, took, err)
						}
					})
					time.Sleep(200 * time.Millisecond)
				}
				calls.Wait()
			})
		}
	}
}

func TestBypassNamesTheCause(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, rejections := grouptest.Quick("a", "b"), 0
		c.Breaker.Hooks.Refused = func(_ context.Context, err *breaker.OpenError) {
			if rejections++; !strings.HasSuffix(err.Error(), grouptest.ErrDown.Error()) {
				t.Error(err)
			}
		}
		g := grouptest.New(t, c)
		for range 30 {
			_, _ = call(t, g, "a")
		}
		if rejections == 0 {
			t.Error("no attempt was rejected")
		}
	})
}
