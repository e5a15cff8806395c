package breaker_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestCancelledCalls checks that a cancelled call counts as a timeout only if it is overdue, at an
// endpoint with a usual latency of 60 ms.
func TestCancelledCalls(t *testing.T) {
	const second = time.Second
	for name, tc := range map[string]struct {
		timeout time.Duration // of the attempt; 0: none
		after   time.Duration // when the call is cancelled
		cause   error
		config  breaker.Config
		mark    func(context.Context) context.Context
		cold    bool // the endpoint has never responded
		counts  bool
	}{
		"by a caller with the same timeout":       {timeout: second, after: second - 1, counts: true},
		"by one that waits for a shorter time":    {timeout: 5 * second, after: second, counts: true},
		"without any timeout":                     {after: second, counts: true},
		"whatever Classify says of cancellations": {config: breaker.Config{Classify: isNeutral}, after: second, counts: true},
		"before the first answer":                 {timeout: second, after: second - 1, cold: true, counts: true},
		"with nothing to compare it with":         {after: second, cold: true},
		"by somebody who closes a page at once":   {timeout: second, after: usual / 2},
		"by somebody who types on":                {timeout: second, after: 2 * usual},
		"because another call has failed":         {timeout: second, after: second - 1, cause: errDown},
		"a long poll":                             {after: time.Minute, mark: breaker.WithLongPoll},
		"a stream without news":                   {after: time.Minute, mark: stream(true)},
		"a stream that nobody has opened":         {after: second, mark: stream(false), counts: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cl := newCluster()
				tc.config.Service, tc.config.Cluster, tc.config.AttemptTimeout = "svc", cl, tc.timeout
				b := breaker.New("a", tc.config)
				for range 100 {
					if !tc.cold {
						_, _ = ask(t, b, time.Minute, usual)
					}
				}
				ctx, cancel := context.WithCancelCause(t.Context())
				if tc.mark != nil {
					ctx = tc.mark(ctx)
				}
				time.AfterFunc(tc.after, func() { cancel(tc.cause) })
				err := b.Do(ctx, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
				if !errors.Is(err, context.Canceled) {
					t.Fatal(err)
				}
				if n := cl.endpoint().Sample().Totals.FailSlow; n > 1 || (n == 1) != tc.counts {
					t.Errorf("%d slow failures", n)
				}
			})
		})
	}
}

// TestClientChosenDeadline checks that a deadline chosen by the client of a request counts like a
// disconnect: only if no other attempt succeeds. Such a deadline does not enter the estimate of the
// caller timeout.
func TestClientChosenDeadline(t *testing.T) {
	const patience = usual * 3 / 2
	within := func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithTimeout(ctx, patience)
	}
	for name, tc := range map[string]struct {
		timeout time.Duration // of the attempt; 0: none
		own     bool          // the server has chosen the deadline, and not its client
		hangs   bool          // the endpoint becomes unresponsive
		counts  bool
	}{
		"others are answered":          {},
		"with an AttemptTimeout":       {timeout: time.Second},
		"nobody is answered":           {hangs: true, counts: true},
		"nor with an AttemptTimeout":   {timeout: time.Second, hangs: true, counts: true},
		"a time of the server's own":   {own: true, counts: true},
		"and nobody is answered in it": {own: true, hangs: true, counts: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cl := newCluster()
				b := breaker.New("a", breaker.Config{Service: "svc", Cluster: cl, AttemptTimeout: tc.timeout})
				for range 200 {
					_, _ = ask(t, b, time.Minute, usual/10)
				}
				var all sync.WaitGroup
				for range 100 {
					all.Go(func() {
						ctx, end := within(t.Context())
						if tc.own {
							ctx, end = within(middleware.Serve(t.Context()))
						} else {
							ctx = middleware.Serve(ctx)
						}
						defer end()
						_ = b.Do(ctx, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
					})
					if time.Sleep(15 * time.Millisecond); !tc.hangs {
						_, _ = ask(t, b, time.Minute, usual/10)
					}
				}
				all.Wait()
				s := cl.endpoint().Sample()
				if counts := s.Totals.FailSlow >= 10; counts != tc.counts || !tc.counts && s.Totals.FailSlow > 0 {
					t.Errorf("%d slow failures", s.Totals.FailSlow)
				}
				if s.Timeout < time.Second && !tc.own {
					t.Errorf("others take %v for the timeout", s.Timeout)
				}
			})
		})
	}
}

// TestSimultaneousCancellationsCountOnce checks that a user who leaves a page with a dozen slow
// charts counts as one cancellation.
func TestSimultaneousCancellationsCountOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		for range 200 {
			_, _ = ask(t, b, time.Minute, usual)
		}
		time.Sleep(15 * time.Second)
		page, leave := context.WithCancel(t.Context())
		var charts sync.WaitGroup
		for range 12 {
			charts.Go(func() {
				_ = b.Do(page, func(ctx context.Context) error {
					select {
					case <-ctx.Done():
						return ctx.Err()
					case <-time.After(3 * time.Second):
						return nil
					}
				})
			})
		}
		time.Sleep(time.Second)
		leave()
		charts.Wait()
		if s := b.State(); s != breaker.Closed {
			t.Errorf("the breaker is %v", s)
		}
	})
}

// TestUntrustedClientAtQuietServer checks that an untrusted client cannot open the breaker by
// sending and cancelling a dozen slow requests between two requests of other clients.
func TestUntrustedClientAtQuietServer(t *testing.T) {
	for _, gap := range []time.Duration{400 * time.Millisecond, 5 * time.Second} {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", breaker.Config{})
			for range 100 {
				time.Sleep(gap)
				_, _ = ask(t, b, time.Minute, usual/10)
			}
			var stranger sync.WaitGroup
			for range 12 {
				time.Sleep(15 * time.Millisecond)
				stranger.Go(func() {
					ctx, end := context.WithTimeout(t.Context(), 100*time.Millisecond)
					defer end()
					_ = b.Do(middleware.Serve(ctx), func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
				})
			}
			stranger.Wait()
			if s := b.State(); s != breaker.Closed {
				t.Errorf("with an answer every %v the breaker is %v", gap, s)
			}
		})
	}
}

// TestMostlyAbandonedCalls checks that calls which most users abandon, such as suggestions that
// take a language model two seconds, do not open the breaker.
func TestMostlyAbandonedCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("a", breaker.Config{})
		call := func(leaves time.Duration) error {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			defer time.AfterFunc(leaves, cancel).Stop()
			return b.Do(ctx, func(ctx context.Context) error {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case <-time.After(2 * time.Second):
					return nil
				}
			})
		}
		for range 100 {
			_ = call(time.Minute)
		}
		for range 40 {
			_ = call(700 * time.Millisecond)
		}
		if err := call(time.Minute); err != nil {
			t.Error(err)
		}
	})
}

// TestLongPollsDoNotAffectTiming checks that long polls that get a response just before their end
// affect neither the timeout diagnosis nor the latency estimate.
func TestLongPollsDoNotAffectTiming(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cl := newCluster()
		c := in(cl)
		c.AttemptTimeout = 30 * time.Second
		b := breaker.New("a", c)
		for range 100 {
			_ = b.Do(breaker.WithLongPoll(t.Context()), func(context.Context) error {
				time.Sleep(25 * time.Second)
				return nil
			})
		}
		if m := cl.endpoint().Timing().Mismatch(); m.Latency != 0 || b.Latency() != 0 {
			t.Errorf("%+v, latency %v", m, b.Latency())
		}
	})
}

func isNeutral(err error) breaker.Outcome {
	if err == nil {
		return breaker.OutcomeSuccess
	}
	return breaker.OutcomeNeutral
}

// stream marks a context as that of an attempt to open a stream.
func stream(open bool) func(context.Context) context.Context {
	return func(ctx context.Context) context.Context {
		w := attempts.NewStopwatch(ctx, false)
		w.Open.Store(open)
		return w
	}
}
