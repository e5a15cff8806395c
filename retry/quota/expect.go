package quota

import (
	"context"
	"sync"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
)

// Expected is the expected cost of the calls made with a context. It is safe for concurrent use.
//
//	ctx, cost := tokens.Expect(ctx, 2000)
//	resp, err := client.Do(req.WithContext(ctx))
//	...
//	cost.Settle(result.Usage.TotalTokens)
//
// It has one method:
//
//	Settle(n int)
//
// Settle sets the actual cost of the call, or of its last attempt if there were several. It does
// nothing for a call that was not sent or that the provider rejected.
type Expected = limits.Expected

type expected struct {
	limiter *limiter
	cost    float64

	mu      sync.Mutex
	sent    int     // attempts, except those that have cost nothing
	settled bool    // Settle has been called for them
	counted float64 // the cost counted for the last attempt
}

func (l *limiter) Expect(ctx context.Context, n int) (context.Context, *Expected) {
	e := &expected{limiter: l, cost: cost(n)}
	return context.WithValue(ctx, expectKey{l.shared}, e), limits.NewExpected(e)
}

func (e *expected) Settle(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sent > 0 && !e.limiter.shared.IsConcurrency() {
		e.limiter.shared.Settle(clock.Now(), e.counted, cost(n))
		e.counted = cost(n)
		e.settled = true
	}
}

type expectKey struct{ of *quotaqueue.Quota }

// expected returns the expected cost in a context, or nil.
func (l *limiter) expected(ctx context.Context) *expected {
	e, _ := ctx.Value(expectKey{l.shared}).(*expected)
	return e
}

// SameCost reports whether calls with two contexts have the same expected cost. It is for package
// quotahttp.
func (l *limiter) SameCost(a, b context.Context) bool { return l.expected(a) == l.expected(b) }

// attemptCost returns the expected cost of an attempt.
func (e *expected) attemptCost() float64 {
	if e == nil {
		return 1
	}
	return e.cost
}

// recordSend records that an attempt was admitted.
func (e *expected) recordSend() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.settled { // the context is used for another call
		e.sent = 0
		e.settled = false
	}
	e.sent++
	e.counted = e.cost
}

// recordFree records that an attempt has cost nothing, which the quota has already accounted for.
func (e *expected) recordFree() {
	if e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.sent = max(e.sent-1, 0)
	}
}
