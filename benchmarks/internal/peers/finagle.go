package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// The defaults of Finagle's RetryBudget and RetryPolicy.tries.
const (
	finagleTTL      = 10 * time.Second
	finagleFloor    = 10 // retries per second
	finagleDeposit  = 1000
	finagleWithdraw = 5000 // a deposit is worth 0.2 retries
	finagleReserve  = finagleFloor * int64(finagleTTL/time.Second) * finagleWithdraw
	finagleStart    = 5 * time.Millisecond
	finagleMax      = 200 * time.Millisecond
)

// finagle models Finagle's retry filter with its RetryBudget (develop branch: finagle-core
// service/RetryBudget.scala, RetryFilter.scala, RetryPolicy.scala, Backoff.scala,
// client/MethodBuilderRetry.scala; util-core TokenBucket.scala and WindowedAdder.scala).
//
// By default, 20 % of the calls may be retried, plus 10 per second. A call deposits 1,000 tokens, a
// retry withdraws 5,000, and both expire after 10 s. The bucket also has a reserve of 100 retries.
// A quiet client can therefore spend 100 retries at once, and again 10 s later, regardless of the
// calls' outcomes.
//
// By default, Finagle retries only requests that were never written or were nacked, without a
// delay. The model follows Finagle's guide for idempotent services: MethodBuilder's retries, with a
// classifier that treats failures and timeouts as retryable. The delays are decorrelated jitter
// from 5 to 200 ms, and the first is always 5 ms. MethodBuilder makes 2 retries by default; the
// model makes MaxRetries.
//
// Not modelled: failure accrual (5 consecutive failures or a success rate under 0.8 mark an
// endpoint dead for 5 to 300 s). Finagle's balancers use a dead endpoint if there is no other, so
// it has no effect with one endpoint, and this strategy is about the budget.
type finagle struct {
	rand   *rand.Rand
	budget leaky
}

func newFinagle(now time.Duration, e sim.Env) sim.Client {
	return &finagle{rand: e.Rand, budget: leaky{old: now}}
}

func (c *finagle) Admit(now time.Duration, a *sim.Attempt) bool {
	if a.N == 1 {
		a.State = nil
		c.budget.add(now, finagleDeposit)
	}
	return true
}

func (c *finagle) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (c *finagle) Retry(now time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if a.N > MaxRetries || c.budget.sum(now)+finagleReserve < finagleWithdraw {
		return 0, false
	}
	c.budget.add(now, -finagleWithdraw)
	last, ok := a.State.(*time.Duration)
	if !ok {
		last = new(time.Duration) // the only allocation, and only for a call that fails
		a.State = last
	}
	*last = c.decorrelated(*last)
	return *last, true
}

// decorrelated returns the delay that follows last, which is 0 before the first retry.
func (c *finagle) decorrelated(last time.Duration) time.Duration {
	if last == 0 {
		return finagleStart
	}
	spread := min(3*last, finagleMax) - last
	if spread <= 0 {
		return last
	}
	return last + time.Duration(c.rand.Int64N(int64(spread)))
}

// finagleSlices is the number of slices in the rolling window: nine complete ones and the current
// one.
const finagleSlices = 10

// leaky models WindowedAdder: the sum of the values added within about the TTL. A slice begins at
// the first use after the previous one has ended, not at a multiple of a second.
type leaky struct {
	writer int64
	kept   [finagleSlices - 1]int64
	i      int
	old    time.Duration // when the current slice began
}

func (l *leaky) add(now time.Duration, n int64) {
	l.expire(now)
	l.writer += n
}

func (l *leaky) sum(now time.Duration) int64 {
	l.expire(now)
	sum := l.writer
	for _, n := range l.kept {
		sum += n
	}
	return sum
}

func (l *leaky) expire(now time.Duration) {
	const slice = finagleTTL / finagleSlices
	if now-l.old < slice {
		return
	}
	l.kept[l.i], l.writer = l.writer, 0
	l.i = (l.i + 1) % len(l.kept)
	for range min((now-l.old)/slice-1, time.Duration(len(l.kept))) {
		l.kept[l.i] = 0
		l.i = (l.i + 1) % len(l.kept)
	}
	l.old = now
}
