package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// outage is a server that responds in 10 ms, except during an interval in which it fails.
type outage struct {
	from, to time.Time
	fault    func(context.Context) error
	attempts atomic.Int64 // during the fault
}

// downFor returns a server whose fault begins after 5 s.
func downFor(d time.Duration, fault func(context.Context) error) *outage {
	from := time.Now().Add(5 * time.Second)
	return &outage{from: from, to: from.Add(d), fault: fault}
}

func (o *outage) serve(ctx context.Context, _ failover.Endpoint) error {
	if now := time.Now(); !now.Before(o.from) && now.Before(o.to) {
		o.attempts.Add(1)
		return o.fault(ctx)
	}
	return answerIn(ctx, 10*time.Millisecond, nil)
}

func refusesConnections(context.Context) error { return grouptest.ErrClosedPort }
func resetsConnections(context.Context) error  { return syscall.ECONNRESET }
func dropsRequests(ctx context.Context) error  { return answerIn(ctx, never, nil) }

func TestShortOutageCostsNoCalls(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{"refused": refusesConnections, "reset": resetsConnections, "dropped": dropsRequests} {
		for _, endpoints := range [][]string{{"a"}, {"a", "b", "c"}} {
			t.Run(fmt.Sprint(name, endpoints), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					g, s := grouptest.New(t, failover.Config{Endpoints: grouptest.Named(endpoints...), Retry: withTimeout}), downFor(4*time.Second, fault)
					var all sync.WaitGroup
					steadily(&all, 15*time.Second, func() {
						if err := doWithin(t.Context(), g, 10*time.Second, s.serve); err != nil {
							t.Error(err)
						}
					})
					if all.Wait(); s.attempts.Load() > 100 {
						t.Errorf("80 calls made %d attempts during the outage", s.attempts.Load())
					}
				})
			})
		}
	}
}

func TestLongOutageFailsFast(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, s := grouptest.New(t, failover.Config{Retry: withTimeout}), downFor(30*time.Second, refusesConnections)
		var all sync.WaitGroup
		steadily(&all, 40*time.Second, func() {
			began := time.Now()
			err := doWithin(t.Context(), g, time.Minute, s.serve)
			switch age := began.Sub(s.from); {
			case age < 0, age > 31*time.Second:
				if err != nil {
					t.Errorf("%v into the outage: %v", age, err)
				}
			case age < 29*time.Second && (err == nil || time.Since(began) > max(10*time.Second-age, 0)+300*time.Millisecond):
				t.Errorf("%v into the outage a call ends after %v with %v", age, time.Since(began), err)
			}
		})
		all.Wait()
	})
}

// TestWorkerPoolWaitsForSlots has more workers than the concurrency limit admits.
func TestWorkerPoolWaitsForSlots(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var limited atomic.Int64
		c := failover.Config{Retry: withTimeout}
		c.Retry.Hooks.Queued = func(_ context.Context, _ string, w inspect.QueueWait) {
			if w.Reason == inspect.WaitConcurrencyLimit {
				limited.Add(1)
			}
		}
		g, threads := grouptest.New(t, c), make(chan struct{}, 8)
		// The limit may never apply if the first latencies that it sees already include the queue.
		countFailures(20, 5, func(int) error { return g.Do(t.Context(), endsAfter(100*time.Millisecond, nil)) })
		var all sync.WaitGroup
		for range 60 {
			all.Go(func() {
				for range 50 {
					began := time.Now()
					err := doWithin(t.Context(), g, time.Minute, func(context.Context, failover.Endpoint) error {
						threads <- struct{}{}
						defer func() { <-threads }()
						time.Sleep(100 * time.Millisecond)
						return nil
					})
					if err != nil || time.Since(began) > 3*time.Second { // A fair turn takes 0.75 s.
						t.Errorf("after %v: %v", time.Since(began), err)
					}
				}
			})
		}
		if all.Wait(); limited.Load() == 0 {
			t.Error("no call has waited at the concurrency limit")
		}
	})
}

// TestWhichCallsWaitOutAnOutage makes one call at the start of an outage of 3 s.
func TestWhichCallsWaitOutAnOutage(t *testing.T) {
	type mark = func(context.Context) context.Context
	for name, tc := range map[string]struct {
		config   failover.Config
		mark     mark
		fault    func(context.Context) error
		succeeds bool
		within   time.Duration // maximum duration of a call that fails; 0.2 s if zero
		attempts int64         // maximum attempts during the outage; 8 if zero
	}{
		"the default":         {succeeds: true},
		"MaxAttempts":         {config: failover.Config{Retry: retry.Policy{MaxAttempts: 2}}, attempts: 2},
		"BaseDelay":           {config: failover.Config{Retry: retry.Policy{BaseDelay: time.Millisecond}}, succeeds: true},
		"a budget":            {config: failover.Config{Budget: retry.BudgetConfig{Ratio: 0.2}}, succeeds: true},
		"OpenTimeout":         {config: failover.Config{Breaker: breaker.Config{OpenTimeout: time.Second}}, succeeds: true},
		"a short Await":       {config: failover.Config{Await: time.Second}, fault: refusesConnections, succeeds: true, attempts: 12},
		"a negative Await":    {config: failover.Config{Await: -1}},
		"a negative MaxWait":  {config: failover.Config{Queue: failover.QueueConfig{MaxWait: -1}}},
		"a short MaxWait":     {config: failover.Config{Queue: failover.QueueConfig{MaxWait: time.Second}}, within: 1100 * time.Millisecond},
		"WithFailFast":        {mark: retry.WithFailFast},
		"WithFailFast, Await": {mark: retry.WithFailFast, config: failover.Config{Await: time.Minute}, fault: refusesConnections},
		"WithMaxAttempts":     {mark: func(ctx context.Context) context.Context { return retry.WithMaxAttempts(ctx, 1) }, attempts: 1},
		"a sheddable call":    {mark: func(ctx context.Context) context.Context { return priority.With(ctx, priority.Sheddable) }},
		"a permanent error":   {fault: func(context.Context) error { return retry.Permanent(grouptest.ErrClosedPort) }, attempts: 1},
		"an unknown error":    {fault: func(context.Context) error { return grouptest.ErrDown }},
		"an empty budget":     {config: failover.Config{Budget: retry.BudgetConfig{Ratio: -1, Burst: -1}}, within: time.Second, attempts: 1},
		"four attempts":       {config: failover.Config{Retry: retry.Policy{MaxAttempts: 4}}, succeeds: true, attempts: 3},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g, s, ctx := grouptest.New(t, tc.config), downFor(3*time.Second, resetsConnections), t.Context()
				if tc.fault != nil {
					s.fault = tc.fault
				}
				if tc.mark != nil {
					ctx = tc.mark(ctx)
				}
				time.Sleep(time.Until(s.from))
				err := doWithin(ctx, g, 10*time.Second, s.serve)
				if took := time.Since(s.from); (err == nil) != tc.succeeds || err != nil && took > max(tc.within, 200*time.Millisecond) {
					t.Errorf("after %v: %v", took, err)
				}
				if n := s.attempts.Load(); n > cmp.Or(tc.attempts, 8) {
					t.Errorf("%d attempts during the outage", n)
				}
			})
		})
	}
}

func TestErrorsAndHooksReportTheWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var queued, ended inspect.QueueWait
		var c failover.Config
		c.Retry.Hooks.CallEnd = func(_ context.Context, info retry.CallInfo) { ended = info.Waited }
		c.Retry.Hooks.Queued = func(_ context.Context, _ string, w inspect.QueueWait) {
			queued = inspect.QueueWait{Reason: w.Reason, Duration: queued.Duration + w.Duration}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		err := grouptest.New(t, c).Do(ctx, func(context.Context, failover.Endpoint) error { return grouptest.ErrClosedPort })
		e, ok := err.(*retry.Error)
		if !ok || !errors.Is(err, syscall.ECONNREFUSED) || ctx.Err() != nil || !strings.Contains(err.Error(), "in the queue because the service was unavailable") {
			t.Fatalf("%v; the context has %v", err, ctx.Err())
		}
		if e.Waited.Reason != inspect.WaitUnavailable || e.Waited.Duration < 2800*time.Millisecond || queued != e.Waited || ended != e.Waited {
			t.Errorf("the error has %+v, Queued %+v, and CallEnd %+v", e.Waited, queued, ended)
		}
	})
}

// TestQueueIsBoundedAndCancellable makes 30 calls in an outage, of which 10 may wait.
func TestQueueIsBoundedAndCancellable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Queue: failover.QueueConfig{MaxCalls: 10}})
		ctx, cancel := context.WithCancel(t.Context())
		errs := make(chan error, 30)
		for range cap(errs) {
			go func() {
				errs <- g.Do(ctx, func(context.Context, failover.Endpoint) error { return grouptest.ErrClosedPort })
			}()
			time.Sleep(70 * time.Millisecond)
		}
		time.Sleep(time.Second)
		if synctest.Wait(); g.Explain().Waiting != 10 || len(errs) != 20 {
			t.Fatalf("%d calls wait, and %d have failed", g.Explain().Waiting, len(errs))
		}
		for range 20 {
			if err := <-errs; !strings.Contains(err.Error(), "the wait queue is full") {
				t.Error(err)
			}
		}
		cancel()
		if synctest.Wait(); len(errs) != 10 {
			t.Fatalf("%d of 10 calls have ended with their context", len(errs))
		}
		for range 10 {
			if err := <-errs; !errors.Is(err, context.Canceled) || !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, breaker.ErrOpen) {
				t.Error(err)
			}
		}
	})
}

func TestQueueConfigIsValidated(t *testing.T) {
	for field, c := range map[string]failover.Config{
		"Queue.MaxCalls":   {Queue: failover.QueueConfig{MaxCalls: -1}},
		"Queue.MaxWait":    {Queue: failover.QueueConfig{MaxWait: time.Second}, Await: -1},
		"Retry.KeepTrying": {Retry: retry.Policy{KeepTrying: true}},
	} {
		c.Endpoints = grouptest.Named("a")
		if e, ok := errors.AsType[*failover.ConfigError](c.Validate()); !ok || e.Field != field {
			t.Errorf("%s: %v", field, c.Validate())
		}
	}
}

// TestCallsThatWaitKeepTheirContract checks in random outages that each call ends by its deadline,
// that its error counts the attempts that reached a server, and that Permanent and MaxAttempts
// hold.
func TestCallsThatWaitKeepTheirContract(t *testing.T) {
	errPermanent := retry.Permanent(syscall.ECONNRESET)
	faults := []error{nil, grouptest.ErrClosedPort, grouptest.ErrClosedPort, syscall.ECONNRESET, grouptest.ErrDown, errPermanent, retry.After(grouptest.ErrDown, time.Second), context.DeadlineExceeded}
	property.Check(t, func(r *rapid.T) {
		c := failover.Config{Endpoints: grouptest.Named("a", "b", "c")[:rapid.IntRange(1, 3).Draw(r, "endpoints")], Retry: withTimeout}
		c.Retry.MaxAttempts = rapid.IntRange(0, 4).Draw(r, "attempts")
		c.Budget.Ratio = rapid.SampledFrom([]float64{0, 0.1}).Draw(r, "ratio")
		c.Queue = failover.QueueConfig{MaxWait: 5 * time.Second, MaxCalls: rapid.SampledFrom([]int{0, 3}).Draw(r, "calls")}
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = rapid.IntRange(0, 1).Draw(r, "priority")
		}
		script := rapid.SliceOfN(rapid.SampledFrom(faults), 1, 12).Draw(r, "faults")
		each := rapid.IntRange(1, 20).Draw(r, "attempts a fault")
		deadline := time.Duration(rapid.IntRange(100, 6000).Draw(r, "deadline")) * time.Millisecond
		problems := make(chan string, 100)
		inBubble(t, func(t *testing.T) {
			g := grouptest.New(t, c)
			defer g.Close()
			var all sync.WaitGroup
			var step atomic.Int64
			steadily(&all, 2*time.Second, func() {
				began, ran, reached, final := time.Now(), 0, 0, false
				err := doWithin(t.Context(), g, deadline, func(ctx context.Context, _ failover.Endpoint) error {
					if final {
						problems <- "a call ran again after a permanent error"
					}
					err := script[int(step.Add(1))/each%len(script)]
					if ran, final = ran+1, err == errPermanent; err != grouptest.ErrClosedPort {
						reached++
					}
					if err == context.DeadlineExceeded {
						return dropsRequests(ctx)
					}
					return err
				})
				e, sent := errors.AsType[*retry.Error](err)
				most := c.Retry.MaxAttempts
				if most > 1 && len(c.Endpoints) > 1 {
					most++ // one attempt at another endpoint is free
				}
				if time.Since(began) > deadline || most > 0 && reached > most || err != nil && (!sent && reached > 0 || sent && (e.Attempts < reached || e.Attempts > ran || e.Err == nil)) {
					problems <- fmt.Sprintf("after %v and %d attempts, of which %d arrived: %v", time.Since(began), ran, reached, err)
				}
			})
			all.Wait()
		})
		if len(problems) > 0 {
			r.Fatal(<-problems)
		}
	})
}

// TestLogCountsCallsThatGiveUpWaiting compares the log's count of failed calls with the callers'
// own.
func TestLogCountsCallsThatGiveUpWaiting(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var w logBuffer
		g := grouptest.New(t, failover.Config{Retry: withTimeout, Logger: slog.New(slog.NewTextHandler(&w, nil))})
		s := downFor(20*time.Second, refusesConnections)
		var all sync.WaitGroup
		var failed atomic.Int64
		steadily(&all, 40*time.Second, func() {
			if doWithin(t.Context(), g, 3*time.Second, s.serve) != nil {
				failed.Add(1)
			}
		})
		all.Wait()
		if log := w.take(); !strings.Contains(log, fmt.Sprintf(" failures=%d ", failed.Load())) {
			t.Errorf("%d calls have failed, and the log says:\n%s", failed.Load(), log)
		}
	})
}

// TestSlowCallsAfterAnOutage has calls that take 9 s, so that no success can end the outage in
// time.
func TestSlowCallsAfterAnOutage(t *testing.T) {
	for name, c := range map[string]failover.Config{"default": {}, "Await": {Await: 20 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				g, starts := grouptest.New(t, c), time.Now().Add(3*time.Second)
				var all sync.WaitGroup
				steadily(&all, 3*time.Second, func() {
					err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
						if time.Now().Before(starts) {
							return grouptest.ErrClosedPort
						}
						return answerIn(ctx, 9*time.Second, nil)
					})
					if err != nil {
						t.Error(err)
					}
				})
				all.Wait()
			})
		})
	}
}

// TestNeutralResponsesEndAnOutage has a server that returns only "no rows" after it has recovered.
func TestNeutralResponsesEndAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		errNoRows := breaker.Neutral(errors.New("no rows"))
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{Retryable: func(err error) bool { return err != errNoRows }}})
		s := downFor(500*time.Millisecond, refusesConnections)
		var all sync.WaitGroup
		steadily(&all, 20*time.Second, func() {
			began := time.Now()
			err := doWithin(t.Context(), g, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error {
				return cmp.Or(s.serve(ctx, e), errNoRows)
			})
			if !errors.Is(err, errNoRows) || time.Since(began) > 5*time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		})
		all.Wait()
	})
}

func TestRoutesShareMaxCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Queue: failover.QueueConfig{MaxCalls: 10, MaxWait: math.MaxInt64}})
		routes := []*failover.Group{g, g.Route("x"), g.Route("y")}
		var all sync.WaitGroup
		var calls atomic.Int64
		steadily(&all, 3*time.Second, func() {
			_ = routes[calls.Add(1)%3].Do(t.Context(), func(context.Context, failover.Endpoint) error { return grouptest.ErrClosedPort })
		})
		synctest.Sleep(time.Minute)
		if n := routes[0].Explain().Waiting + routes[1].Explain().Waiting + routes[2].Explain().Waiting; n != 10 {
			t.Errorf("%d calls wait, want 10", n)
		}
		_ = g.Close()
		all.Wait()
	})
}

// TestErrorsClassifiedAsSuccessesReleaseNoCalls has a program that keeps its breaker closed with
// Classify. Each failure would otherwise release two waiting calls, which fail in turn.
func TestErrorsClassifiedAsSuccessesReleaseNoCalls(t *testing.T) {
	for _, fault := range []string{"refused", "503"} {
		inBubble(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Breaker: breaker.Config{Classify: func(error) breaker.Outcome { return breaker.OutcomeSuccess }}})
			s := downFor(time.Minute, func(ctx context.Context) error { return answerIn(ctx, time.Millisecond, serverFaults[fault](ctx)) })
			var all sync.WaitGroup
			steadily(&all, 8*time.Second, func() { _ = doWithin(t.Context(), g, 2*time.Second, s.serve) })
			if all.Wait(); s.attempts.Load() > 150 {
				t.Errorf("%s: 60 calls made %d attempts", fault, s.attempts.Load())
			}
		})
	}
}
