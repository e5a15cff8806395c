package scenarios

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// stall is a server that responds within 10 ms, except for a period in which it holds all requests.
type stall struct {
	from, to time.Time
	kept     atomic.Int64
}

// stalls returns a server that stalls after 30 s, for the given time.
func stalls(lasts time.Duration) *stall {
	from := time.Now().Add(30 * time.Second)
	return &stall{from: from, to: from.Add(lasts)}
}

func (s *stall) serve(ctx context.Context, _ failover.Endpoint) error {
	takes := 10 * time.Millisecond
	if now := time.Now(); now.After(s.from) && now.Before(s.to) {
		s.kept.Add(1)
		takes += s.to.Sub(now)
	}
	return answerIn(ctx, takes, nil)
}

// TestCallsWaitOutAStall checks that as many calls succeed as without a group, while the server
// receives only those of the first seconds.
func TestCallsWaitOutAStall(t *testing.T) {
	for name, c := range map[string]struct {
		leaves time.Duration // time after which callers cancel
		fail   int64         // calls that fail without a group
	}{"callers stay": {time.Hour, 0}, "callers leave after 10 s": {10 * time.Second, 200}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				var refusals, failed atomic.Int64
				g := grouptest.New(t, failover.Config{Breaker: breaker.Config{Hooks: breaker.Hooks{Refused: func(context.Context, *breaker.OpenError) { refusals.Add(1) }}}})
				s := stalls(20 * time.Second)
				var all sync.WaitGroup
				call := func() {
					ctx, cancel := context.WithCancel(t.Context())
					defer time.AfterFunc(c.leaves, cancel).Stop()
					if g.Do(ctx, s.serve) != nil {
						failed.Add(1)
					}
				}
				steadily(&all, 45*time.Second, call)
				if x := g.Explain(); x.Waiting < 150 || !strings.Contains(x.String(), "wait queue") {
					t.Errorf("%d calls wait: %v", x.Waiting, x)
				}
				steadily(&all, 25*time.Second, call)
				all.Wait()
				if n := failed.Load(); n > c.fail+c.fail/5 { // 2 s pass from a probe whose caller has left to the next
					t.Errorf("%d calls have failed, and %d would without a group", n, c.fail)
				}
				if n := s.kept.Load(); n > 200 {
					t.Errorf("the server has kept %d requests of 400", n)
				}
				if n := refusals.Load(); n > 450 {
					t.Errorf("%d refusals were told of the 400 calls of the stall", n)
				}
			})
		})
	}
}

// TestAllCallersWait has all callers wait, so that no new call can detect the server's recovery.
// The requests sent during the stall are lost.
func TestAllCallersWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, s := grouptest.New(t, failover.Config{}), stalls(15*time.Second)
		var all sync.WaitGroup
		var refused atomic.Int64
		steadily(&all, 40*time.Second, func() {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				if now := time.Now(); now.After(s.from) && now.Before(s.to) {
					time.AfterFunc(6*time.Second, cancel)
					return answerIn(ctx, never, nil)
				}
				return s.serve(ctx, e)
			})
			if errors.Is(err, breaker.ErrOpen) {
				refused.Add(1)
			}
		})
		waiting := g.Explain().Waiting
		all.Wait()
		if late := time.Since(s.to); waiting < 50 || refused.Load() > 0 || late > 8*time.Second {
			t.Errorf("of %d calls in line %d were refused, and the last has ended %v after the server was back", waiting, refused.Load(), late)
		}
	})
}

// TestWaitingWithExplicitSettings makes a call ten seconds into a stall that does not end. The
// group has a MaxAttempts, which does not change how long a call waits.
func TestWaitingWithExplicitSettings(t *testing.T) {
	type with = func(context.Context) (context.Context, context.CancelFunc)
	marked := func(mark func(context.Context) context.Context) with {
		return func(ctx context.Context) (context.Context, context.CancelFunc) { return context.WithCancel(mark(ctx)) }
	}
	leaves := func(after time.Duration) with {
		return func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(after, cancel)
			return ctx, cancel
		}
	}
	for name, c := range map[string]struct {
		await, inner time.Duration // the latter is a timeout within the function
		others, it   with
		closes       bool
		waits        time.Duration
		ends         error // nil: with the refusal
	}{
		"no timeout":           {waits: 30 * time.Second},
		"its caller leaves":    {it: leaves(3 * time.Second), waits: 3 * time.Second, ends: context.Canceled},
		"the group is closed":  {closes: true, waits: time.Second, ends: failover.ErrClosed},
		"Await is negative":    {await: -1},
		"a timeout within":     {inner: 8 * time.Second, waits: 10300 * time.Millisecond},
		"callers are in haste": {others: leaves(time.Second), waits: 1300 * time.Millisecond},
		"a deadline": {waits: 5300 * time.Millisecond, it: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, time.Hour)
		}},
		"an AttemptTimeout": {waits: 5300 * time.Millisecond, it: marked(func(ctx context.Context) context.Context { return retry.WithAttemptTimeout(ctx, time.Second) })},
		"sheddable":         {it: marked(func(ctx context.Context) context.Context { return priority.With(ctx, priority.SheddablePlus) })},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				g, s := grouptest.New(t, failover.Config{Await: c.await, Retry: retry.Policy{MaxAttempts: 5}}), stalls(never)
				errSent := errors.New("sent")
				var all sync.WaitGroup
				others, end := context.WithCancel(t.Context())
				defer all.Wait()
				defer end()
				do := func(ctx context.Context, how with, fn func(context.Context, failover.Endpoint) error) error {
					if how == nil {
						how = context.WithCancel
					}
					ctx, cancel := how(ctx)
					defer cancel()
					return g.Do(ctx, fn)
				}
				other := func() {
					_ = do(others, c.others, func(ctx context.Context, e failover.Endpoint) error {
						if c.inner > 0 {
							var cancel context.CancelFunc
							ctx, cancel = context.WithTimeout(ctx, c.inner)
							defer cancel()
						}
						return s.serve(ctx, e)
					})
				}
				steadily(&all, 40*time.Second, other)
				all.Go(func() { steadily(&all, 31*time.Second, other) })
				if c.closes {
					time.AfterFunc(time.Second, func() { _ = g.Close() })
				}
				for range 10 { // they use up the remaining capacity, and one may be the probe
					all.Go(other)
				}
				synctest.Wait()
				start := time.Now()
				err := do(t.Context(), c.it, func(context.Context, failover.Endpoint) error { return retry.Permanent(errSent) })
				if want := cmp.Or(c.ends, breaker.ErrOpen); !errors.Is(err, want) || time.Since(start).Round(100*time.Millisecond) != c.waits {
					t.Errorf("ended after %v with %v, want %v after %v", time.Since(start), err, want, c.waits)
				}
			})
		})
	}
}

// TestQueueIsBoundedByDefault checks that 10,000 of many simultaneous calls wait, and the others
// are refused.
func TestQueueIsBoundedByDefault(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, s := grouptest.New(t, failover.Config{}), stalls(never)
		ctx, end := context.WithCancel(t.Context())
		var all sync.WaitGroup
		var refused atomic.Int64
		call := func() {
			if errors.Is(g.Do(ctx, s.serve), breaker.ErrOpen) {
				refused.Add(1)
			}
		}
		steadily(&all, 40*time.Second, call)
		for range 11_000 {
			all.Go(call)
		}
		synctest.Wait()
		if n := g.Explain().Waiting; n != 10_000 || refused.Load() < 1000 {
			t.Errorf("%d calls wait, and %d were refused", n, refused.Load())
		}
		end()
		all.Wait()
		if n := g.Explain().Waiting; n != 0 {
			t.Errorf("%d calls wait whose callers have gone", n)
		}
	})
}
