package quota

import (
	"context"
	"sync"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
)

// Expected is the expected cost of the calls made with a context. It is safe for concurrent use.
//
//	ctx, cost := tokens.Expect(ctx, 2000)
//	resp, err := client.Do(req.WithContext(ctx))
//	...
//	cost.Settle(result.Usage.TotalTokens)
type Expected struct {
	limiter *Limiter
	cost    float64

	mu      sync.Mutex
	sent    int     // attempts, except those that have cost nothing
	settled bool    // Settle has been called for them
	counted float64 // the cost counted for the last attempt
}

// Expect returns a context whose calls cost n instead of 1 when a failover.Group or a
// quotahttp.Transport acquires the quota.
func (l *Limiter) Expect(ctx context.Context, n int) (context.Context, *Expected) {
	e := &Expected{limiter: l, cost: cost(n)}
	return context.WithValue(ctx, expectKey{l.shared}, e), e
}

// Settle sets the actual cost of the call, or of its last attempt if there were several. It does
// nothing for a call that was not sent or that the provider rejected.
func (e *Expected) Settle(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sent > 0 && !e.limiter.shared.IsConcurrency() {
		e.limiter.shared.Settle(clock.Now(), e.counted, cost(n))
		e.counted = cost(n)
		e.settled = true
	}
}

type expectKey struct{ of *quotaqueue.Quota }

// Expected returns the cost that Expect has put into a context, or nil.
func (l *Limiter) Expected(ctx context.Context) *Expected {
	e, _ := ctx.Value(expectKey{l.shared}).(*Expected)
	return e
}

// attemptCost returns the expected cost of an attempt.
func (e *Expected) attemptCost() float64 {
	if e == nil {
		return 1
	}
	return e.cost
}

// recordSend records that an attempt was admitted.
func (e *Expected) recordSend() {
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
func (e *Expected) recordFree() {
	if e != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.sent = max(e.sent-1, 0)
	}
}
