package quota

import (
	"context"
	"sync"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
)

// Expected is what calls made with a context are expected to cost. Its Settle says what the last one has cost in truth. It is safe for
// concurrent use.
//
//	ctx, cost := tokens.Expect(ctx, 2000)
//	resp, err := client.Do(req.WithContext(ctx))
//	...
//	cost.Settle(answer.Usage.TotalTokens)
type Expected = limits.Expected

type expected struct {
	limiter *limiter
	cost    float64

	mu      sync.Mutex
	sent    int     // attempts, without those that have cost nothing
	settled bool    // Settle has been called for them
	counted float64 // for the last one
}

func (l *limiter) Expect(ctx context.Context, n int) (context.Context, *Expected) {
	e := &expected{limiter: l, cost: cost(n)}
	return context.WithValue(ctx, expectKey{l.shared}, e), limits.Expects(e)
}

func (e *expected) Settle(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sent > 0 && !e.limiter.shared.Held() {
		e.limiter.shared.Settle(clock.Now(), e.counted, cost(n))
		e.counted, e.settled = cost(n), true
	}
}

type expectKey struct{ of *quotaqueue.Quota }

// expected returns what the context says about the cost of its calls, or nil.
func (l *limiter) expected(ctx context.Context) *expected {
	e, _ := ctx.Value(expectKey{l.shared}).(*expected)
	return e
}

// SameCost reports whether calls with two contexts are expected to cost the same. It is for package quotahttp.
func (l *limiter) SameCost(a, b context.Context) bool { return l.expected(a) == l.expected(b) }

// expects returns what an attempt is expected to cost.
func (e *expected) expects() float64 {
	if e == nil {
		return 1
	}
	return e.cost
}

// send notes that an attempt may go.
func (e *expected) send() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.settled { // the context is used for another call
		e.sent, e.settled = 0, false
	}
	e.sent++
	e.counted = e.cost
}

// free notes that an attempt has cost nothing, and that the quota knows that already.
func (e *expected) free() {
	if e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.sent = max(e.sent-1, 0)
	}
}
