package benchmarks

import (
	"testing"

	failsafebudget "github.com/failsafe-go/failsafe-go/budget"
	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// budgets measure the cost of counting a first attempt and granting a retry. x/time/rate has no
// notion of first attempts, so only its retry is measured.
var budgets = []subject{
	{"murmuration", func(tb testing.TB) func() {
		a := budget.New(clock.Now(), budget.Rules{Ratio: 2}, nil)
		return func() {
			a.FirstAttemptFast(inspect.RetryAll)
			if _, ok := a.Take(clock.Now(), budget.Retry{}, .5); !ok {
				tb.Error("not granted")
			}
		}
	}},
	{"murmuration-first-try", func(testing.TB) func() { // the common case, with a full bucket
		a := budget.New(clock.Now(), budget.Rules{}, nil)
		return func() { a.FirstAttemptFast(inspect.RetryAll) }
	}},
	{"failsafe", func(tb testing.TB) func() {
		b := failsafebudget.NewBuilder().WithMaxRate(1).Build().(concurrencyBudget)
		return func() {
			b.RecordExecution()
			if !b.TryAcquirePermit() {
				tb.Error("not granted")
			}
			b.ReleasePermit()
			b.ReleaseExecution()
		}
	}},
	{"failsafe-first-try", func(testing.TB) func() {
		b := failsafebudget.New().(concurrencyBudget)
		return func() {
			b.RecordExecution()
			b.ReleaseExecution()
		}
	}},
	{"rate-limiter", func(tb testing.TB) func() {
		l := rate.NewLimiter(1e12, 1e9)
		return func() {
			if !l.Allow() {
				tb.Error("not granted")
			}
		}
	}},
}

// concurrencyBudget has the methods that a failsafe-go retry policy calls on its budget.
type concurrencyBudget interface {
	RecordExecution()
	TryAcquirePermit() bool
	ReleasePermit()
	ReleaseExecution()
}

// BenchmarkBudget measures the budget alone, for a first attempt and a retry.
func BenchmarkBudget(b *testing.B) { benchmark(b, budgets) }
