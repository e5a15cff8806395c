package failover_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

const (
	firstPartAfter = 300 * time.Millisecond
	streamParts    = 15 // one a second
	streamTimeout  = 2 * time.Second
)

// streamer makes calls whose function reads a stream. endpoint is empty outside a group.
type streamer func(ctx context.Context, fn func(ctx context.Context, endpoint string) error) error

func inGroup(g *failover.Group) streamer {
	return func(ctx context.Context, fn func(context.Context, string) error) error {
		return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error { return fn(ctx, e.Name) })
	}
}

func withStandby(t *testing.T, p retry.Policy) *failover.Group {
	return grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1}}, Retry: p})
}

// streamers has each way to make a call with a retry policy.
var streamers = map[string]func(*testing.T, retry.Policy) streamer{
	"a group": func(t *testing.T, p retry.Policy) streamer { return inGroup(withStandby(t, p)) },
	"retry.Do": func(_ *testing.T, p retry.Policy) streamer {
		return func(ctx context.Context, fn func(context.Context, string) error) error {
			return retry.Do(ctx, p, func(ctx context.Context) error { return fn(ctx, "") })
		}
	},
	"a breaker in retry.Do": func(t *testing.T, p retry.Policy) streamer {
		b := breaker.New("api", breaker.Config{})
		t.Cleanup(b.Close)
		return func(ctx context.Context, fn func(context.Context, string) error) error {
			return retry.Do(ctx, p, func(ctx context.Context) error {
				return b.Do(ctx, func(ctx context.Context) error { return fn(ctx, "") })
			})
		}
	},
	"a group in retry.Do": func(t *testing.T, p retry.Policy) streamer {
		inner := inGroup(withStandby(t, retry.Policy{}))
		return func(ctx context.Context, fn func(context.Context, string) error) error {
			return retry.Do(ctx, p, func(ctx context.Context) error { return inner(ctx, fn) })
		}
	},
}

func forEachStreamer(t *testing.T, p retry.Policy, test func(*testing.T, streamer)) {
	for name, create := range streamers {
		t.Run(name, func(t *testing.T) { virtualtime.Test(t, func(t *testing.T) { test(t, create(t, p)) }) })
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// response describes the stream of one attempt.
type response struct {
	after time.Duration // when it begins
	err   error         // with which it ends
}

// read makes a call, and returns how many attempts it has made and how many parts it has delivered.
func (s streamer) read(respond func(attempt int32, endpoint string) response) (attempts, parts int32, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	ctx, responded := retry.WithStream(ctx)
	var made, delivered atomic.Int32
	err = s(ctx, func(ctx context.Context, endpoint string) error {
		r := respond(made.Add(1), endpoint)
		if err := pause(ctx, r.after); err != nil {
			return err
		}
		for range streamParts {
			if err := responded(ctx); err != nil {
				return err
			}
			delivered.Add(1)
			if err := pause(ctx, time.Second); err != nil {
				return err
			}
		}
		return r.err
	})
	return made.Load(), delivered.Load(), err
}

// inTurn returns the given responses for the attempts of a call. The last one repeats.
func inTurn(all ...response) func(int32, string) response {
	return func(attempt int32, _ string) response { return all[min(int(attempt), len(all))-1] }
}

func TestStream(t *testing.T) {
	healthy, hanging := response{after: firstPartAfter}, response{after: time.Hour}
	broken := response{firstPartAfter, io.ErrUnexpectedEOF}
	timed := retry.Policy{AttemptTimeout: streamTimeout}
	hedged := retry.Policy{Hedge: &retry.Hedge{Delay: time.Second}}
	both := retry.Policy{AttemptTimeout: streamTimeout, Hedge: hedged.Hedge}
	for name, tc := range map[string]struct {
		policy    retry.Policy
		responses []response
		attempts  int32
		err       error
	}{
		"it outlasts the timeout":         {timed, []response{healthy}, 1, nil},
		"the timeout limits its start":    {timed, []response{hanging, healthy}, 2, nil},
		"a later error is final":          {timed, []response{broken}, 1, broken.err},
		"so it is without a timeout":      {retry.Policy{}, []response{broken}, 1, broken.err},
		"so it is after a retry":          {timed, []response{hanging, broken}, 2, broken.err},
		"it gets no hedge once it begins": {hedged, []response{healthy}, 1, nil},
		"it cancels its hedge":            {hedged, []response{{after: 1100 * time.Millisecond}, healthy}, 2, nil},
		"a hedge cancels it":              {both, []response{{after: 1500 * time.Millisecond}, healthy}, 2, nil},
		"both begin at once":              {both, []response{{after: time.Second + firstPartAfter}, healthy}, 2, nil},
		"the hedge breaks later":          {hedged, []response{hanging, broken}, 2, broken.err},
	} {
		t.Run(name, func(t *testing.T) {
			forEachStreamer(t, tc.policy, func(t *testing.T, s streamer) {
				attempts, parts, err := s.read(inTurn(tc.responses...))
				if attempts != tc.attempts || parts != streamParts || !errors.Is(err, tc.err) {
					t.Errorf("%d attempts delivered %d parts: %v; want %d, %d and %v", attempts, parts, err, tc.attempts, streamParts, tc.err)
				}
			})
		})
	}
}

// Each call has its own WithStream, and only one of the two functions is called.
func TestNestedStreamsAreDeliveredOnce(t *testing.T) {
	for _, reportsOuter := range []bool{false, true} {
		forEachStreamer(t, retry.Policy{}, func(t *testing.T, s streamer) {
			deliveries := 0
			ctx, outer := retry.WithStream(t.Context())
			err := retry.Do(ctx, retry.Policy{}, func(ctx context.Context) error {
				ctx, responded := retry.WithStream(ctx)
				if reportsOuter {
					responded = outer
				}
				return s(ctx, func(ctx context.Context, _ string) error {
					deliveries++
					return errors.Join(responded(ctx), io.ErrUnexpectedEOF)
				})
			})
			if deliveries != 1 || !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("the stream was delivered %d times: %v", deliveries, err)
			}
		})
	}
}

func TestStreamContext(t *testing.T) {
	forEachStreamer(t, retry.Policy{AttemptTimeout: streamTimeout, MaxAttempts: 1}, func(t *testing.T, s streamer) {
		call, responded := retry.WithStream(t.Context())
		err := s(call, func(ctx context.Context, _ string) error {
			if deadline, ok := ctx.Deadline(); ok {
				t.Errorf("a server would cut the stream at %v", deadline)
			}
			if responded(call) == nil {
				t.Error("the context of the call was taken for that of the attempt")
			}
			<-ctx.Done()
			if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				t.Errorf("the context has ended with %v", ctx.Err())
			}
			return responded(ctx)
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}

// readMany starts a call every half second, and returns the errors.
func (s streamer) readMany(t *testing.T, calls int, respond func(int32, string) response) (errs []error) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for range calls {
		all.Go(func() {
			_, parts, err := s.read(respond)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else if parts != streamParts {
				t.Errorf("a call has delivered %d parts, want %d", parts, streamParts)
			}
		})
		time.Sleep(500 * time.Millisecond)
	}
	all.Wait()
	return errs
}

// Without a timeout, only the calls that find out about the hang are lost.
func TestStreamsLeaveAHangingPrimary(t *testing.T) {
	for timeout, lost := range map[time.Duration]int{streamTimeout: 0, 0: 6} {
		t.Run(fmt.Sprint("an AttemptTimeout of ", timeout), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				s := inGroup(withStandby(t, retry.Policy{AttemptTimeout: timeout}))
				errs := s.readMany(t, 40, inTurn(response{after: firstPartAfter}))
				errs = append(errs, s.readMany(t, 40, func(_ int32, endpoint string) response {
					if endpoint == "primary" {
						return response{after: time.Hour}
					}
					return response{after: firstPartAfter}
				})...)
				if len(errs) > lost {
					t.Errorf("%d calls failed, want at most %d: %v", len(errs), lost, errs[0])
				}
			})
		})
	}
}

func TestBrokenStreamsCountForTheirEndpoint(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		errs := inGroup(withStandby(t, retry.Policy{})).readMany(t, 200, func(_ int32, endpoint string) response {
			if endpoint == "primary" {
				return response{firstPartAfter, io.ErrUnexpectedEOF}
			}
			return response{after: firstPartAfter}
		})
		if len(errs) < 30 || len(errs) > 100 {
			t.Errorf("%d of 200 calls failed; want those of the first 15 s, and few others", len(errs))
		}
	})
}

func TestBreakerCountsAStreamWhenItBeginsAndWhenItBreaks(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("api", breaker.Config{})
		defer b.Close()
		s := streamer(func(ctx context.Context, fn func(context.Context, string) error) error {
			return b.Do(ctx, func(ctx context.Context) error { return fn(ctx, "") })
		})
		var running sync.WaitGroup
		var errs []error
		running.Go(func() { errs = s.readMany(t, 100, inTurn(response{firstPartAfter, io.ErrUnexpectedEOF})) })
		time.Sleep(10 * time.Second)
		if got := b.Latency(); (got - firstPartAfter).Abs() > firstPartAfter/5 {
			t.Errorf("before any stream has ended, the latency is %v; want about %v", got, firstPartAfter)
		}
		running.Wait()
		if !slices.ContainsFunc(errs, retry.NotSent) {
			t.Error("the breaker has rejected no call although all streams break")
		}
	})
}

func TestStreamHoldsItsSlotUntilItEnds(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, _ := limited(t, failover.Config{Endpoints: grouptest.Named("a")}, quota.Config{Limit: quota.Limit{Count: 1}})
		began := time.Now()
		var all sync.WaitGroup
		for range 2 {
			all.Go(func() { _, _, _ = inGroup(g).read(inTurn(response{})) })
		}
		all.Wait()
		if took := time.Since(began); took < 2*streamParts*time.Second {
			t.Errorf("two streams took %v together", took)
		}
	})
}

func TestAHedgeThatStreamsFreesTheSlotOfItsRival(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := failover.Config{Endpoints: grouptest.Named("a", "b"), Retry: retry.Policy{Hedge: &retry.Hedge{Delay: time.Second}}}
		g, l := limited(t, c, quota.Config{Limit: quota.Limit{Count: 2}})
		var running sync.WaitGroup
		running.Go(func() { _, _, _ = inGroup(g).read(inTurn(response{after: time.Hour}, response{})) })
		time.Sleep(5 * time.Second)
		if got := l.Explain().Wanted; got != 1 {
			t.Errorf("%v slots are in use, want 1", got)
		}
		running.Wait()
	})
}
