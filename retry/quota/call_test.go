package quota_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestBegin checks that a call that one quota rejects uses none of the others.
func TestBegin(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		requests := limiter(t, quota.Config{Limit: ten})
		tokens, err := quota.New("tokens", quota.Config{Limit: quota.Limit{Count: 1000, Per: time.Second}, MaxWait: -1})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cost := tokens.Expect(t.Context(), 600)
		c, err := quota.Begin(ctx, requests, tokens)
		if err != nil || quota.From(c.Context()) != c {
			t.Fatal(err)
		}
		c.End()
		var e *quota.Error
		if _, err := quota.Begin(ctx, requests, tokens); !errors.As(err, &e) || e.Quota != "tokens" || e.Cost != 600 {
			t.Errorf("got %v", err)
		}
		if s := requests.Explain().Sums; s.Used != 1 {
			t.Errorf("%v requests are counted", s.Used)
		}
		cost.Settle(300)
		if c, err = quota.Begin(ctx, requests, tokens); err != nil {
			t.Errorf("the first call has cost 300 only: %v", err)
		}
		c.Cancel()
		if r, t2 := requests.Explain().Sums, tokens.Explain().Sums; r.Used != 1 || t2.Used != 300 {
			t.Errorf("%v requests and %v tokens are counted", r.Used, t2.Used)
		}
	})
}

// TestBeginWithoutLimiter covers a nil limiter, as a map of limiters returns for an unknown key.
func TestBeginWithoutLimiter(t *testing.T) {
	l, models := limiter(t, quota.Config{Limit: ten}), map[string]*quota.Limiter{}
	c, err := quota.Begin(t.Context(), models["new"], l)
	if err != nil {
		t.Fatal(err)
	}
	c.Answered(nil, false)
	if c.Keep() != nil || l.Explain().Sums.Used != 1 {
		t.Errorf("%+v", l.Explain())
	}
	c.Cancel()
}

// TestKeep checks that a call can outlive the function that began it.
func TestKeep(t *testing.T) {
	l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}})
	c, err := quota.Begin(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	end := c.Keep()
	c.End()
	if l.Allow() {
		t.Error("a second call is under way")
	}
	end()
	end()
	if !l.Allow() || l.Allow() {
		t.Error("not exactly one place is free")
	}
	var none *quota.Call
	none.Answered(nil, true)
	none.End()
	none.Cancel()
	if none.Keep() != nil || quota.From(t.Context()) != nil {
		t.Error("there is no call")
	}
}

// TestSettleNothing checks that settling a call that was not sent or was rejected refunds nothing,
// because it has already cost nothing.
func TestSettleNothing(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1000, Per: time.Second}})
		ctx, cost := l.Expect(t.Context(), 600)
		begin := func() *quota.Call {
			t.Helper()
			time.Sleep(time.Second)
			c, err := quota.Begin(ctx, l)
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		begin().End()
		cost.Settle(700)
		for range 2 { // with the same context
			begin().Cancel()
			cost.Settle(0)
			begin().Answered(nil, true)
			cost.Settle(0)
		}
		if s := l.Explain().Sums; s.Used != 700+2*600 || s.Refused != 2*600 {
			t.Errorf("%+v", s)
		}
		begin().Answered(nil, false)
		cost.Settle(100)
		cost.Settle(200) // it has turned out to be more
		if s := l.Explain().Sums; s.Used != 700+2*600+200 {
			t.Errorf("%+v", s)
		}
	})
}

// TestTimeIsReservedForTheResponse checks that a call whose wait would leave no time for a response
// fails at once, so that it wastes no quota.
func TestTimeIsReservedForTheResponse(t *testing.T) {
	for _, answers := range []time.Duration{300 * time.Millisecond, 900 * time.Millisecond} {
		virtualtime.Test(t, func(t *testing.T) {
			l := limiter(t, quota.Config{Limit: ten})
			var all sync.WaitGroup
			var sent, late atomic.Int64
			for range 20 * 60 { // a minute with twice the limit
				all.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					defer cancel()
					c, err := quota.Begin(ctx, l)
					if err != nil {
						return
					}
					defer c.End()
					sent.Add(1)
					select {
					case <-time.After(answers):
						c.Answered(nil, false)
					case <-ctx.Done():
						late.Add(1)
					}
				})
				time.Sleep(50 * time.Millisecond)
			}
			all.Wait()
			if sent.Load() < 580 || late.Load() > 20 {
				t.Errorf("of %d calls %d had no time for an answer of %v", sent.Load(), late.Load(), answers)
			}
		})
	}
}

// TestConcurrencyLimitsLast checks that a call holds no slot while it waits for another quota,
// whatever the order of its limiters.
func TestConcurrencyLimitsLast(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		places, scarce := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}}), limiter(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Minute}})
		use(t, scarce, 1)
		waits := make(chan error)
		go func() {
			c, err := quota.Begin(t.Context(), places, scarce)
			c.End()
			waits <- err
		}()
		synctest.Wait()
		if !places.Allow() {
			t.Error("a call that waits for its minute has the only place")
		}
		places.Release()
		if err := <-waits; err != nil {
			t.Error(err)
		}
	})
}
