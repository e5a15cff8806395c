package breaker_test

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestLostConnectionIsOneEvent checks that all attempts on a lost connection count as one
// failure, and that each connection lost after that counts again.
func TestLostConnectionIsOneEvent(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		lose := func(began time.Duration) {
			_ = b.Do(t.Context(), func(context.Context) error { return attempts.Mark{LostConnAt: began}.On(errDown) })
		}
		began := clock.Now()
		time.Sleep(time.Second)
		for range 100 {
			lose(began)
		}
		for range 100 { // streams on which the endpoint had responded
			b.Report(attempts.Mark{LostConnAt: began}.On(errDown))
		}
		if b.State() != breaker.Closed {
			t.Fatal("a lost connection is taken for many failures")
		}
		for range row - 1 {
			time.Sleep(10 * time.Millisecond)
			lose(clock.Now())
		}
		if b.State() != breaker.Open {
			t.Error("an endpoint that loses each connection is not found out")
		}
	})
}

// TestIdleOpenBreakerExpires checks that a breaker that opened long ago refuses no call, and starts
// like a new one.
func TestIdleOpenBreakerExpires(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		times(20, b, errDown)
		time.Sleep(time.Hour)
		for range 5 { // all at once, so that none of them is a probe for the others
			if _, err := b.Allow(); err != nil {
				t.Fatal(err)
			}
		}
		if got := times(20, b, errDown); got != row || b.State() != breaker.Open {
			t.Errorf("%d calls ran until one had failed, then %v", got, b.State())
		}
	})
}

// TestExpiredBreakerIsShownAsClosed checks that the cluster does not show an endpoint as half-open
// forever if calls to it ended while the breaker was open, as at a spare endpoint. The next call
// finds it closed.
func TestExpiredBreakerIsShownAsClosed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCluster()
		b := breaker.New("a", in(c))
		times(20, b, errDown)
		for _, want := range []string{"open", "half-open", "closed"} {
			if is := c.Service.Endpoints()[0].Breaker(); is != want {
				t.Errorf("it is shown as %s, want %s", is, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// TestUnreachableEndpointIsProbedEarly checks that the breaker probes before the open time has
// passed if the endpoint's name or port is unreachable, as while a process starts. If it stays
// unreachable, the probes back off.
func TestUnreachableEndpointIsProbedEarly(t *testing.T) {
	for name, err := range map[string]error{
		"a closed port":   &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
		"an unknown name": &net.DNSError{Err: "no such host", IsNotFound: true},
		"a failure":       errors.New("down"),
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b, probes := breaker.New("a", breaker.Config{OpenTimeout: 10 * time.Second}), 0
				times(1, b, nil) // the endpoint was reachable
				times(row, b, err)
				began := time.Now()
				for time.Since(began) < 9*time.Second {
					time.Sleep(100 * time.Millisecond)
					probes += times(1, b, err)
				}
				want := 3 // after 1, 2 and 4 s
				if name == "a failure" {
					want = 0 // it still is
				}
				if probes != want {
					t.Errorf("%d probes in 9 s, want %d", probes, want)
				}
			})
		})
	}
}
