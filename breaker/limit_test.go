package breaker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// strained returns a breaker whose endpoint serves one call per 100 ms, and has just received ten
// calls from this process.
func strained(t *testing.T) *breaker.Breaker {
	c := newAdvisor()
	c.publish(upstream.Standalone)
	config := in(c)
	config.AttemptTimeout = time.Second
	b := breaker.New("a", config)
	t.Cleanup(b.Close)
	for range 30 { // very little traffic would not set a limit
		begin(t, b, 1)()
		time.Sleep(100 * time.Millisecond)
	}
	c.endpoint().Sample()
	var all []func()
	for range 10 {
		all = append(all, begin(t, b, 1))
	}
	for _, end := range all {
		time.Sleep(100 * time.Millisecond)
		end()
	}
	c.endpoint().Sample()
	return b
}

// begin starts calls, and returns a function that ends them with a success.
func begin(t *testing.T, b *breaker.Breaker, n int) (end func()) {
	t.Helper()
	var all []func(error)
	for range n {
		done, err := b.Allow()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, done)
	}
	return func() {
		for _, done := range all {
			done(nil)
		}
	}
}

// TestConcurrencyLimit checks that in-flight requests are limited while latency is above the
// target, that the error reports the limit, and that the limit is lifted once latency recovers.
func TestConcurrencyLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := strained(t)
		fits := b.Status().Limit
		if fits < 2 || fits > 9 {
			t.Fatalf("ten calls were late, and %d may be under way", fits)
		}
		end := begin(t, b, fits)
		_, err := b.Allow()
		var open *breaker.OpenError
		if !errors.As(err, &open) {
			t.Fatalf("one more call ended with %v", err)
		}
		if open.Service != "svc" || open.Endpoint != "a" || open.Source != inspect.SourceLocal || open.Window != fits || open.AdmitRatio <= .9 || open.AdmitRatio >= 1 ||
			open.Retry || open.Surge || !open.ByVerdict() || open.RetryIn != 0 || open.Evidence.Outcomes != 10 {
			t.Errorf("the refusal is %+v", open)
		}
		if want := fmt.Sprintf("breaker: call to svc/a refused: local concurrency limit of %d reached (", fits); !strings.HasPrefix(err.Error(), want) {
			t.Errorf("it says %q", err)
		}
		if st := b.Status(); st.State != breaker.Dimmed || st.InFlight != fits || st.Source != inspect.SourceLocal || st.AdmitRatio != open.AdmitRatio {
			t.Errorf("the status is %+v", st)
		}
		time.Sleep(time.Millisecond)
		end()
		for range 100 {
			end := begin(t, b, 1)
			time.Sleep(time.Millisecond)
			end()
		}
		begin(t, b, 10)()
	})
}

// TestLimitEvidenceWithoutOutcomes checks that refusals carry evidence even while all the attempts
// behind it are still in flight.
func TestLimitEvidenceWithoutOutcomes(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newAdvisor()
		c.publish(upstream.Standalone)
		config := in(c)
		config.AttemptTimeout = 10 * time.Second
		b := breaker.New("a", config)
		defer b.Close()
		for range 30 {
			begin(t, b, 1)()
			time.Sleep(100 * time.Millisecond)
		}
		defer begin(t, b, 20)()
		var err error
		for range 30 { // less than the caller timeout
			time.Sleep(250 * time.Millisecond)
			c.endpoint().Sample()
			_, err = b.Allow()
		}
		var open *breaker.OpenError
		if !errors.As(err, &open) || open.Evidence.TimedOut == 0 || open.Evidence.TimedOut != open.Evidence.Outcomes || b.Status().Evidence != open.Evidence {
			t.Errorf("one more call ended with %v", err)
		}
	})
}

// TestRetriesUseHalfTheLimit checks that retries leave half of the concurrency limit to first
// attempts.
func TestRetriesUseHalfTheLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := strained(t)
		end := begin(t, b, b.Status().Limit/2)
		defer end()
		err := breaker.DoAttempt(t.Context(), b, 2, func(context.Context) error { return nil })
		var open *breaker.OpenError
		if !errors.As(err, &open) || !open.Retry || open.Window == 0 || !strings.HasPrefix(err.Error(), "breaker: retry to svc/a refused: local concurrency limit") {
			t.Errorf("a retry ended with %v", err)
		}
		if err := breaker.DoAttempt(t.Context(), b, 1, func(context.Context) error { return nil }); err != nil {
			t.Errorf("a first attempt ended with %v", err)
		}
	})
}

// TestLongPollsAreExemptFromLimit checks that long polls are admitted at the concurrency limit, and
// take no slot from other calls.
func TestLongPollsAreExemptFromLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := strained(t)
		news, over := make(chan struct{}), make(chan error)
		for range 50 {
			go func() {
				over <- b.Do(breaker.WithLongPoll(t.Context()), func(context.Context) error { <-news; return nil })
			}()
		}
		synctest.Wait()
		if n := b.Status().InFlight; n != 0 {
			t.Errorf("%d of them take up room", n)
		}
		begin(t, b, b.Status().Limit)()
		close(news)
		for range 50 {
			if err := <-over; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestWhenTimeoutsOpenTheBreaker checks that concurrent timeouts in a process without a cluster are
// left to the concurrency limit, since load may cause them, unless the program has set a rule.
// Sequential timeouts never reach the limit, so they must open the breaker.
func TestWhenTimeoutsOpenTheBreaker(t *testing.T) {
	for _, tc := range []struct {
		name         string
		config       breaker.Config
		together     int
		tripEvidence bool
	}{
		{"many at a time", breaker.Config{}, 20, false},
		{"by the user's rule", breaker.Config{ConsecutiveFailures: 5}, 20, true},
		{"one after the other", breaker.Config{}, 1, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := newAdvisor()
				c.publish(upstream.Standalone)
				tc.config.Service, tc.config.Cluster, tc.config.AttemptTimeout = "svc", c, 200*time.Millisecond
				b := breaker.New("a", tc.config)
				defer b.Close()
				if done, err := b.Allow(); err == nil { // probes are spaced out if the endpoint has never responded
					time.Sleep(time.Millisecond)
					done(nil)
				}
				opened := false
				for range 20 {
					var all []func(error)
					for range tc.together {
						if done, err := b.Allow(); err == nil {
							all = append(all, done)
						}
					}
					time.Sleep(200 * time.Millisecond)
					for _, done := range all {
						done(context.DeadlineExceeded)
					}
					opened = opened || b.State() == breaker.Open
				}
				if opened != tc.tripEvidence {
					t.Errorf("it has opened: %v", opened)
				}
			})
		})
	}
}
