package failover_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestEveryErrorInAnOutageNamesTheCause(t *testing.T) {
	for cause, longest := range map[error]time.Duration{
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}:                5 * time.Second,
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
						if took := time.Since(began); took > longest || !strings.Contains(err.Error(), strings.TrimPrefix(cause.Error(), "dial: ")) {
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

func TestNoCallGetsTheErrorOfAnother(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b")})
		var calls sync.WaitGroup
		errs := make([]error, 100)
		for i := range errs {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				own := fmt.Sprintf("<customer %d>", i)
				errs[i] = g.Do(ctx, func(context.Context, failover.Endpoint) error { return errors.New("cannot store " + own) })
				if others := strings.ReplaceAll(errs[i].Error(), own, ""); strings.Contains(others, "customer") {
					t.Errorf("%s gets %v", own, errs[i])
				}
			})
			time.Sleep(100 * time.Millisecond)
		}
		calls.Wait()
		if !strings.Contains(errs[0].Error(), "<customer 0>") {
			t.Errorf("the first call has lost its own error: %v", errs[0])
		}
		if !strings.Contains(errors.Join(errs...).Error(), "; last error (") {
			t.Error("no call was rejected")
		}
	})
}

func TestBypassNamesTheCause(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, rejections := grouptest.Quick("a", "b"), 0
		c.Breaker.Hooks.Refused = func(_ context.Context, err *breaker.OpenError) {
			if rejections++; !strings.HasSuffix(err.Error(), fmt.Sprintf("an error of type %T", grouptest.ErrDown)) {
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
