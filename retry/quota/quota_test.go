package quota_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// ten is a limit of ten calls a second.
var ten = quota.Limit{Count: 10, Per: time.Second}

func limiter(t *testing.T, c quota.Config) *quota.Limiter {
	t.Helper()
	l, err := quota.New("api", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// use uses up the provider's burst.
func use(t *testing.T, l *quota.Limiter, n int) {
	t.Helper()
	for i := range n {
		if !l.Allow() {
			t.Fatalf("call %d of %d is refused", i+1, n)
		}
	}
}

func TestAllow(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten})
		use(t, l, 10)
		if l.Allow() {
			t.Error("an 11th call may go")
		}
		time.Sleep(250 * time.Millisecond)
		if !l.AllowN(2) || l.Allow() {
			t.Error("after a quarter of a second two calls and no more may go")
		}
	})
}

// TestWait checks that calls are admitted in the order of their arrival, one every tenth of a
// second.
func TestWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten})
		use(t, l, 10)
		began := time.Now()
		went := make(chan int, 20)
		for i := range 20 {
			go func() {
				if err := l.Wait(t.Context()); err != nil {
					t.Error(err)
				}
				went <- i
			}()
			synctest.Wait()
		}
		for i := range 20 {
			if got := <-went; got != i {
				t.Errorf("call %d goes after %d others", got, i)
			}
		}
		if d := time.Since(began); d < 1990*time.Millisecond || d > 2010*time.Millisecond {
			t.Errorf("20 calls took %v", d)
		}
	})
}

func TestRefusedByDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var told *quota.Error
		l := limiter(t, quota.Config{Limit: ten, Hooks: quota.Hooks{Refused: func(_ context.Context, err *quota.Error) { told = err }}})
		use(t, l, 10)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		began := time.Now()
		err := l.WaitN(ctx, 8)
		var e *quota.Error
		if !errors.As(err, &e) || !errors.Is(err, context.DeadlineExceeded) || !e.NotSent() || !e.Timeout() || e != told {
			t.Errorf("got %v, and the hook %v", err, told)
		}
		if time.Since(began) != 0 {
			t.Errorf("a call that cannot go has waited for %v", time.Since(began))
		}
		if err := l.Wait(ctx); err != nil {
			t.Errorf("a call that can go: %v", err)
		}
	})
}

// TestTooExpensive checks that a call that costs more than the whole limit fails at once with a
// clear error, and uses no quota.
func TestTooExpensive(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		minute := quota.Limit{Count: 30000, Per: time.Minute}
		l, learns := limiter(t, quota.Config{Limit: minute, Unit: "tokens"}), limiter(t, quota.Config{Unit: "tokens"})
		answer(t, learns, false, "X-RateLimit-Limit-Tokens", "30000", "X-RateLimit-Remaining-Tokens", "29000", "X-RateLimit-Reset-Tokens", "2s")
		for _, l := range []*quota.Limiter{l, learns} {
			before := l.Explain().Sums.Used
			for _, err := range []error{l.WaitN(t.Context(), 56000), l.ReserveN(56000).Wait(t.Context())} {
				var e *quota.Error
				if !errors.As(err, &e) || e.Temporary() || !strings.Contains(err.Error(), "costs 56000: the limit is 30000 in 1m0s") {
					t.Errorf("got %v", err)
				}
			}
			if l.AllowN(56000) || l.Explain().Sums.Used != before {
				t.Errorf("it takes something: %v", l.Explain())
			}
			if err := l.WaitN(t.Context(), 30000); err != nil {
				t.Errorf("one that needs all of it: %v", err)
			}
		}
	})
}

// TestCanceledCallLeavesTheQueue checks that a canceled call leaves the queue, and that later calls
// move up.
func TestCanceledCallLeavesTheQueue(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten})
		use(t, l, 10)
		gone := errors.New("the user has gone")
		ctx, cancel := context.WithCancelCause(t.Context())
		first := make(chan error)
		go func() { first <- l.WaitN(ctx, 10) }()
		synctest.Wait()
		second := make(chan error)
		go func() { second <- l.Wait(t.Context()) }()
		time.Sleep(500 * time.Millisecond)
		began := time.Now()
		cancel(gone)
		if err := <-first; !errors.Is(err, gone) {
			t.Errorf("got %v", err)
		}
		if err := <-second; err != nil || time.Since(began) != 0 {
			t.Errorf("the second call went after another %v: %v", time.Since(began), err)
		}
		if s := l.Explain(); s.Sums.Used != 11 || s.Sums.Denied != 10 {
			t.Errorf("%+v", s.Sums)
		}
	})
}

func TestMaxWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten, MaxWait: 200 * time.Millisecond})
		use(t, l, 10)
		if err := l.WaitN(t.Context(), 2); err != nil {
			t.Error(err)
		}
		if err := l.WaitN(t.Context(), 3); err == nil || !strings.Contains(err.Error(), "MaxWait") {
			t.Errorf("a call whose turn comes after .3 s: %v", err)
		}
		if r := l.ReserveN(3); r.OK() {
			t.Error("it can be reserved")
		}
		ever := limiter(t, quota.Config{Limit: ten, MaxWait: math.MaxInt64})
		use(t, ever, 10)
		if err := ever.Wait(t.Context()); err != nil {
			t.Error(err)
		}
		never := limiter(t, quota.Config{Limit: ten, MaxWait: -1})
		use(t, never, 10)
		if err := never.Wait(t.Context()); err == nil {
			t.Error("a call has waited")
		}
	})
}

func TestReserve(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten})
		use(t, l, 10)
		a, b := l.ReserveN(5), l.Reserve()
		if a.Delay() != 500*time.Millisecond || b.Delay() != 600*time.Millisecond {
			t.Errorf("the calls have to wait for %v and %v", a.Delay(), b.Delay())
		}
		a.Cancel()
		if d := b.Delay(); d != 100*time.Millisecond {
			t.Errorf("now the second has to wait for %v", d)
		}
		if err := b.Wait(t.Context()); err != nil || b.Delay() != 0 {
			t.Error(err)
		}
		b.Settle(6) // it has cost more
		if d := l.Reserve().Delay(); d != 600*time.Millisecond {
			t.Errorf("the call after it has to wait for %v", d)
		}
	})
}

// TestBulkhead checks a concurrency limit.
func TestBulkhead(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: quota.Limit{Count: 2}})
		use(t, l, 2)
		if l.Allow() {
			t.Fatal("a third call is under way")
		}
		went := make(chan error)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // the duration of the other calls is unknown
		defer cancel()
		go func() { went <- l.Wait(ctx) }()
		time.Sleep(time.Minute)
		l.Release()
		if err := <-went; err != nil {
			t.Error(err)
		}
		r := l.Reserve()
		if r.Delay() == 0 {
			t.Error("a fourth call may go")
		}
		l.Release()
		if r.Delay() != 0 {
			t.Error("a place is free, and the call waits")
		}
		r.Release()
		if !l.Allow() {
			t.Error("the place of a call that has ended is not free")
		}
	})
}

// TestSetLimit checks that waiting calls are admitted when the limit is raised.
func TestSetLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Hour}})
		use(t, l, 1)
		began := time.Now()
		went := make(chan error)
		go func() { went <- l.Wait(t.Context()) }()
		synctest.Wait()
		if err := l.SetLimit(ten); err != nil {
			t.Error(err)
		}
		if err := <-went; err != nil || time.Since(began) > 100*time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		if err := l.SetLimit(quota.Limit{Count: -1}); err == nil {
			t.Error("a negative limit")
		}
	})
}

// TestSetLimitAndBack checks that in-flight calls lose their slots when the limit changes to
// another kind.
func TestSetLimitAndBack(t *testing.T) {
	two := quota.Limit{Count: 2}
	l := limiter(t, quota.Config{Limit: two})
	use(t, l, 2)
	for _, limit := range []quota.Limit{ten, two} {
		if err := l.SetLimit(limit); err != nil {
			t.Error(err)
		}
		l.Release()
	}
	use(t, l, 2)
}

func TestShadow(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, limit := range []quota.Limit{ten, {Count: 10}} {
			l := limiter(t, quota.Config{Limit: limit, Shadow: true})
			began := time.Now()
			for range 30 {
				if err := l.Wait(t.Context()); err != nil {
					t.Error(err)
				}
			}
			if !l.Allow() || !l.Reserve().OK() || time.Since(began) != 0 {
				t.Errorf("a call had to wait, or was refused, after %v", time.Since(began))
			}
			if s := l.Explain().Sums; s.Waited+s.Denied != 22 {
				t.Errorf("%+v", s)
			}
			for range 32 {
				l.Release()
			}
			if s := l.Explain(); limit.Per == 0 && s.Wanted != 0 {
				t.Errorf("all calls have ended: %+v", s)
			}
		}
	})
}

// TestShadowOverload checks that the simulated queue is bounded, although it delays no call.
func TestShadowOverload(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: ten, Shadow: true})
		for range 10 * 60 * 20 { // ten minutes with twice the limit
			if err := l.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		if s := l.Explain(); s.Waiting > 101 || s.Sums.Denied < 4000 {
			t.Errorf("%+v", s)
		}
	})
}

func TestConfig(t *testing.T) {
	_, err := quota.New("", quota.Config{Limit: quota.Limit{Count: -1}, Unit: strings.Repeat("x", 100)})
	for _, want := range []string{"name must not be empty", "Limit is not valid", "Unit is"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say %q", err, want)
		}
	}
}
