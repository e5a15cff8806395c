package quota_test

import (
	"context"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// ample is a limit that these tests do not reach.
var ample = quota.Limit{Count: 1e8, Per: time.Second}

func TestAllocatesNothing(t *testing.T) {
	l := limiter(t, quota.Config{Limit: ample})
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for name, f := range map[string]func(){
		"Allow":   func() { l.Allow() },
		"Wait":    func() { _ = l.Wait(ctx) },
		"Release": func() { l.Release() },
	} {
		if n := testing.AllocsPerRun(1000, f); n > 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}

// TestCostsAtMostTwice compares a call with one of x/time/rate. The best of several rounds counts,
// since others use the machine too.
func TestCostsAtMostTwice(t *testing.T) {
	testenv.RealTimeOnly(t)
	if testenv.RaceDetector {
		t.Skip("the race detector changes what locks cost")
	}
	ours, theirs := limiter(t, quota.Config{Limit: ample}), rate.NewLimiter(1e8, 1e8)
	const calls = 20000
	took := func(f func() bool) time.Duration {
		best := time.Hour
		for range 30 {
			began := time.Now()
			for range calls {
				f()
			}
			best = min(best, time.Since(began))
		}
		return best / calls
	}
	our, their := took(ours.Allow), took(theirs.Allow)
	t.Logf("Allow takes %v, rate.Limiter's %v", our, their)
	if our > 2*their {
		t.Errorf("Allow takes %v, more than twice the %v of rate.Limiter", our, their)
	}
}

func BenchmarkAllow(b *testing.B) {
	l, err := quota.New("api", quota.Config{Limit: ample})
	if err != nil {
		b.Fatal(err)
	}
	b.Run("quota", func(b *testing.B) {
		for b.Loop() {
			l.Allow()
		}
	})
	r := rate.NewLimiter(1e8, 1e8)
	b.Run("x/time/rate", func(b *testing.B) {
		for b.Loop() {
			r.Allow()
		}
	})
}

// TestLessThanOne checks that half a call per minute means one call in two minutes.
func TestLessThanOne(t *testing.T) {
	for _, per := range []time.Duration{time.Second, time.Minute, time.Hour} {
		virtualtime.Test(t, func(t *testing.T) {
			l, began := limiter(t, quota.Config{Limit: quota.Limit{Count: .5, Per: per}, MaxWait: 3 * per}), time.Now()
			for range 6 {
				if err := l.Wait(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if d := time.Since(began); d < 10*per-per/10 || d > 11*per {
				t.Errorf("six calls take %v with half a call in %v", d, per)
			}
		})
	}
}
