// Package budget implements the retry budget: a token bucket that limits retries to a share of the
// traffic, and so prevents retry storms. It is pure: callers pass in the time and the random
// numbers, so that the simulator runs the same code as production.
//
// Each first attempt earns a fraction of a token. In a cluster each success earns more than one,
// unless the user has set limits; see Budget.Success. A base rate adds tokens regardless of
// traffic. Each retry costs one token. A bucket with less than one token allows a retry with a
// probability equal to its balance. It then goes into debt, which is repaid first. A member with
// little traffic can therefore retry occasionally, and the limit still holds: over any period,
//
//	retries <= ratio * first attempts + 1.5 * successes + base rate * seconds + burst + 1
//
// where the 1 is the largest debt. In a cluster the members pool their tokens, so that the burst
// applies once to all of them.
//
// # Types
//
//   - Bucket is the token bucket. Totals accounts for its tokens.
//   - Budget is a Bucket that follows Rules and the advice of a cluster.
//   - Fleet connects a Budget to the budget that all replicas share.
package budget

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Rules configure what a Budget earns and holds. In each float, zero means the default and a
// negative number means none.
type Rules struct {
	// Ratio is how many tokens a first attempt earns. The default is DefaultRatio.
	Ratio float64

	// MaxRatio is the most that a call can earn in a cluster, including the credit for its success.
	// The default is DefaultMaxRatio, or Ratio if that is set.
	MaxRatio float64

	// Burst is the maximum number of tokens in the budget, and the number it starts with. A
	// negative value means that it starts empty and holds at most one token.
	//
	// The default is CreditBurst if successes earn tokens, and DefaultBurst without a cluster.
	// Otherwise it is lower, because bursts add up over the members: the budget starts with
	// MinClusterBurst and holds MaxClusterBurst. In a large cluster it holds the member's first
	// attempts per second, within these two limits. A member that has never met another one uses
	// DefaultBurst, unless MaxMembers is set.
	Burst float64

	// BaseRate is how many tokens per second the whole cluster receives regardless of traffic. Each
	// member adds its share (see Budget). The default is DefaultBaseRate. The public name is
	// retry.BudgetConfig.Stipend.
	BaseRate float64

	// MaxMembers is the largest number of members that the cluster can have, or 0 if
	// unknown.
	MaxMembers int

	// PerSecond limits the retries per second of all members together. 0 means no such limit.
	PerSecond float64
}

// Hard reports whether the rules state an upper limit for all retries, as a share of the calls or
// per second. Every attempt that follows one that has reached a server then costs a token.
func (r Rules) Hard() bool {
	onlyRatio := r.Ratio > 0 && r.BaseRate < 0
	onlyBaseRate := r.Ratio < 0 && r.BaseRate > 0
	return r.PerSecond > 0 || onlyRatio || onlyBaseRate
}

// Budget is the retry budget of one service in one process: a token Bucket that follows Rules and,
// if there is a cluster, the cluster's advice. Like the Bucket it is pure: callers pass in the
// time, the random numbers and the retry mode. It never blocks, and is safe for concurrent use.
//
// If MaxMembers is set, the budget's share of the base rate is BaseRate / MaxMembers, which is a
// hard limit in any partition. Otherwise it is BaseRate divided by the largest recent cluster size,
// and at most half of the member's own rate of first attempts. A member that has lost all others
// then keeps its last share, and one that has never met another has no share.
//
// Calls and the base rate refill the bucket. Time alone does not, unless MaxMembers is set, because
// the limit on retries must hold over any period. deferrals is reset after shortageGap.
type Budget struct {
	bucket Bucket
	shared coord.Service
	rules  atomic.Pointer[resolvedRules] // replaced by SetRules

	coordinator  coord.Coordinator
	fleet        atomic.Pointer[Fleet] // nil until Join
	own, surplus atomic.Int64          // Tokens; see Pool
	lastShortage atomic.Int64          // when MayDefer was last called
	deferrals    atomic.Int64          // retries that have asked to be deferred in that shortage

	lastFreeFailover atomic.Int64 // when a failover retry was last free; see Retry.Failover
	timeouts         timeoutGuard

	hooks atomic.Pointer[Hooks] // nil if there are none
}

// Hooks observe the tokens of a Budget. All must be set.
type Hooks struct {
	// Burned is called with the number of tokens that a verdict of the cluster has drained. It runs
	// on the first goroutine that notices the verdict.
	Burned func(Tokens)

	// Lent and Borrowed are called with the tokens that go to and come from the fleet's pool.
	Lent, Borrowed func(Tokens)
}

// New returns a Budget. A nil service means that there is no cluster: no verdict drains the budget,
// and there is no base rate unless MaxMembers is set.
func New(now time.Duration, r Rules, shared coord.Service) *Budget {
	noCluster := shared == nil
	if noCluster {
		shared = coord.NoCluster
	}
	b := &Budget{shared: shared, coordinator: coord.CoordinatorOf(shared)}
	rules := r.resolve(noCluster)
	b.rules.Store(rules)
	start := Of(MinClusterBurst)
	switch {
	case rules.burst != 0:
		start = max(rules.burst, 0)
	case b.standalone(rules):
		start = b.limit()
	}
	b.bucket.init(now, start)
	b.lastFreeFailover.Store(int64(now))
	b.bucket.drains.Store(shared.Burns()) // earlier verdicts do not apply to this budget
	return b
}

// resolvedRules are Rules with their defaults filled in. They are immutable, so that calls can read
// them without a lock.
type resolvedRules struct {
	given      Rules
	noCluster  bool // the budget has no cluster
	ratio      Tokens
	success    Tokens // credit for a success; see Success
	burst      Tokens // 0: follows the traffic; negative: at most one token, starting with none
	baseRate   float64
	maxMembers int
	hard       bool // see Rules.Hard
	fixed      bool // see Budget.Fixed

	perSecond float64
	limiter   *tokenbucket.Bucket // nil without Rules.PerSecond
}

// size returns the capacity of a bucket whose burst does not follow the traffic.
func (r *resolvedRules) size() Tokens {
	if r.burst < 0 {
		return One
	}
	return r.burst
}

// hasDefaultBurst reports whether the burst is the default of a budget whose successes earn tokens.
func (r *resolvedRules) hasDefaultBurst() bool { return r.success > 0 && r.burst == creditBurst }

// Nearly all budgets have the default rules, so they share one copy.
var defaultRules, defaultRulesWithoutCluster = Rules{}.withDefaults(false), Rules{}.withDefaults(true)

func (r Rules) resolve(noCluster bool) *resolvedRules {
	switch {
	case r != Rules{}:
		return r.withDefaults(noCluster)
	case noCluster:
		return defaultRulesWithoutCluster
	}
	return defaultRules
}

func (r Rules) withDefaults(noCluster bool) *resolvedRules {
	v := &resolvedRules{
		given: r, noCluster: noCluster,
		ratio:      Of(orDefault(r.Ratio, DefaultRatio)),
		baseRate:   orDefault(r.BaseRate, DefaultBaseRate),
		maxMembers: r.MaxMembers,
		hard:       r.Hard(),

		perSecond: max(r.PerSecond, 0), limiter: newLimiter(r.PerSecond),
	}
	if !noCluster && (r.Ratio == 0 || r.MaxRatio > 0) {
		most := Of(orDefault(r.MaxRatio, DefaultMaxRatio))
		v.success = max(min(Of(SuccessCredit), most-v.ratio), 0)
	}
	v.fixed = r.Ratio != 0 || r.PerSecond > 0 || v.success < Of(SuccessCredit)
	switch {
	case r.Burst > 0:
		v.burst = max(Of(r.Burst), 1)
	case r.Burst < 0:
		v.burst = -1
	case noCluster:
		v.burst = Of(DefaultBurst)
	case v.success > 0:
		v.burst = creditBurst
	}
	return v
}

// SetHooks replaces the hooks. Nil means none.
func (b *Budget) SetHooks(h *Hooks) { b.hooks.Store(h) }

// Rules returns the rules in force, as they were given. The caller must not change them.
func (b *Budget) Rules() *Rules { return &b.rules.Load().given }

// SetRules replaces the rules. The budget keeps its balance or its debt, except for tokens that no
// longer fit, which are counted as cut. A larger bucket has to be filled by earning, so changing
// the rules never creates tokens.
func (b *Budget) SetRules(now time.Duration, r Rules) {
	old := b.rules.Load()
	if r == old.given {
		return
	}
	// The old base rate applies until now.
	b.bucket.Refill(now, b.baseRate(now, b.shared.Mode()), b.limit())
	rules := r.resolve(old.noCluster)
	if old.limiter != nil && rules.limiter != nil {
		rules.limiter = old.limiter // a new one would start full; withinRate adjusts the rate
	}
	b.rules.Store(rules)
	b.bucket.Lend(b.limit(), false)
}

// orDefault resolves a float of Rules: zero means def, and a negative number means 0.
func orDefault(v, def float64) float64 {
	if v == 0 {
		return def
	}
	return max(v, 0)
}

// FirstAttempt adds the tokens that a first attempt earns. mode is the retry mode of its endpoint.
// Under RetryNone it earns nothing, because tokens that were saved up and then spent together would
// overload the endpoint again.
func (b *Budget) FirstAttempt(now time.Duration, mode inspect.RetryMode) {
	if b.FirstAttemptFast(mode) {
		return
	}
	b.applyAdvice(now, mode)
	if mode != inspect.RetryNone {
		b.bucket.Earn(b.rules.Load().ratio, b.limit())
	}
}

// NestedFirstAttempt replaces FirstAttempt for a call that is made within another call's retry. To
// the endpoint, this first attempt is a retry too. It therefore earns nothing and costs a token, so
// that both loops together send no more retries than one may.
func (b *Budget) NestedFirstAttempt(now time.Duration, mode inspect.RetryMode) {
	b.applyAdvice(now, mode)
	b.bucket.Charge(One)
}

// RepeatedTimeout records that the retry of a timed-out attempt has timed out too.
func (b *Budget) RepeatedTimeout(now time.Duration) { b.timeouts.recordRepeatedTimeout(now) }

// SuppressesTimeouts reports whether the retry of a timed-out attempt is skipped, because recent ones
// have timed out too. longTail says that any request can time out at the endpoint, so more evidence
// is needed.
func (b *Budget) SuppressesTimeouts(now time.Duration, longTail bool) bool {
	return !b.rules.Load().noCluster && b.timeouts.suppress(now, longTail)
}

// Success records a successful attempt. In a cluster it earns tokens, unless the user has set
// a Ratio. There are thus few retries if almost everything fails, and every failure can be retried
// if half of the attempts succeed. Package limiter bounds how many retries are in flight. Like
// FirstAttempt, a success earns nothing while retries are off.
// afterTimeout says that the attempt was the retry of a timeout.
func (b *Budget) Success(afterTimeout bool) {
	if afterTimeout || b.timeouts.needsSuccess() {
		b.timeouts.recordSuccess(afterTimeout)
	}
	r := b.rules.Load()
	if r.success == 0 {
		return
	}
	if limit := r.size() + Tokens(b.surplus.Load()); !b.bucket.holds(limit) && b.shared.Mode() != inspect.RetryNone {
		b.bucket.Earn(r.success, limit)
	}
}

// CreditsSuccesses reports whether successes earn tokens.
func (b *Budget) CreditsSuccesses() bool { return b.rules.Load().success > 0 }

// Fixed reports whether the rules state a bound on the retries, which attempts from a wait queue must
// keep too.
func (b *Budget) Fixed() bool { return b.rules.Load().fixed }

// Hard reports whether the budget states an upper limit for all retries; see Rules.Hard.
func (b *Budget) Hard() bool { return b.rules.Load().hard }

// Ratio returns what the next first attempt earns. It is 0 while retries are off.
func (b *Budget) Ratio() Tokens {
	if b.shared.Mode() == inspect.RetryNone {
		return 0
	}
	return b.rules.Load().ratio
}

// FirstAttemptFast is the fast path of FirstAttempt. It needs no clock reading, which would be a
// tenth of the cost of a healthy call. If there is new advice to apply first, it does nothing and
// returns false, and the caller must use FirstAttempt.
func (b *Budget) FirstAttemptFast(mode inspect.RetryMode) bool {
	if mode == inspect.RetryNone || b.shared.Burns() != b.bucket.Drains() {
		return false
	}
	if r := b.rules.Load(); r.burst > 0 && b.bucket.holds(r.burst+Tokens(b.surplus.Load())) {
		return true // The bucket is full, as it is for nearly all healthy calls.
	}
	if limit := b.limit(); !b.bucket.holds(limit) {
		b.bucket.Earn(b.rules.Load().ratio, limit)
	}
	return true
}

// Retry describes a retry that needs a token.
type Retry struct {
	Mode inspect.RetryMode // retry mode of its endpoint
	// Nested means that the call is itself part of a retry. This retry then costs twice as much,
	// because only one of the two loops should retry.
	Nested bool
	// Failover means that the retry goes to another endpoint than the previous attempt, and that no
	// downstream dependency caused the failure. One such retry per second needs no token. Otherwise
	// a client that calls every few seconds, and earns almost nothing, could not leave an endpoint
	// that is down. The other endpoint gets at most one such retry per call.
	Failover bool
	// AfterTimeout means that the previous attempt has timed out.
	AfterTimeout bool
}

// freeFailoverInterval is the shortest time between two free retries; see Retry.Failover.
const freeFailoverInterval = time.Second

func (w Retry) price() Tokens {
	if w.Nested {
		return 2 * One
	}
	return One
}

// Token is the receipt for a retry's price, which is refunded if the retry is never sent. The zero
// Token stands for a retry that cost nothing.
type Token struct {
	drains uint64 // the bucket's Drains when the token was taken
	price  Tokens
	source Source
}

// Source returns where the token came from.
func (t Token) Source() Source { return t.source }

// Source says where the price of a retry came from.
type Source uint8

// The sources of a token.
const (
	Free     Source = iota // the retry cost nothing
	Held                   // the bucket held the full price
	Borrowed               // the fleet's pool paid it
	Debt                   // the bucket held part of the price, and went into debt for the rest
)

// Take pays for a retry before its backoff delay. If the bucket holds the full price, Take spends
// it. If not, the retry may be free (see Retry.Failover). Otherwise random decides, which must be
// uniform in [0, 1) (see Bucket.Take).
func (b *Budget) Take(now time.Duration, w Retry, random float64) (t Token, ok bool) {
	b.applyAdvice(now, w.Mode)
	if w.Mode == inspect.RetryNone {
		return Token{}, false
	}
	b.bucket.Refill(now, b.baseRate(now, w.Mode), b.limit())
	t = Token{drains: b.bucket.Drains(), price: w.price(), source: Held}
	switch {
	case b.Pooled():
		return b.takePooled(now, t)
	case b.bucket.Take(t.price, 1): // 1 rules out a debt
		return t, b.withinRate(now, t)
	case w.Failover && b.takeFreeFailover(now):
		return Token{}, true
	case b.bucket.Take(t.price, random):
		t.source = Debt
		return t, b.withinRate(now, t)
	}
	return Token{}, false
}

// takeFreeFailover reports whether a failover retry is free now. It never is under a hard limit, or
// if first attempts earn nothing, which means that the user wants no retries.
func (b *Budget) takeFreeFailover(now time.Duration) bool {
	r, last := b.rules.Load(), b.lastFreeFailover.Load()
	if r.ratio <= 0 || r.hard {
		return false
	}
	if now-time.Duration(last) < freeFailoverInterval {
		return false
	}
	return b.lastFreeFailover.CompareAndSwap(last, int64(now))
}

// Refund returns a token whose retry was never sent. Call it at most once per token.
func (b *Budget) Refund(t Token) {
	if t.price > 0 {
		b.bucket.Refund(t.price, t.drains, b.limit())
	}
}

// Tokens returns the balance, without the base rate since the last Take. It is at most the burst,
// and at least -1, which is a debt.
func (b *Budget) Tokens(now time.Duration) float64 {
	b.applyAdvice(now, inspect.RetryAll)
	if b.Pooled() { // the rest is about to be lent
		return min(b.bucket.Balance(), b.size()).Float()
	}
	return b.bucket.Balance().Float()
}

// Balance returns the current balance without applying new advice first.
func (b *Budget) Balance() Tokens { return b.bucket.Balance() }

// Totals accounts for all tokens that the budget has received and spent.
func (b *Budget) Totals() Totals { return b.bucket.Totals() }

// applyAdvice drains the bucket if a new verdict demands that. The base rate for the time before is
// then lost too, as it is while retries are off.
func (b *Budget) applyAdvice(now time.Duration, mode inspect.RetryMode) {
	burned, ok := b.bucket.Drain(b.shared.Burns(), min(b.Reserve(), b.size()))
	if ok || mode == inspect.RetryNone {
		b.bucket.Refill(now, 0, b.limit())
	}
	if h := b.hooks.Load(); burned > 0 && h != nil {
		h.Burned(burned)
	}
}

// standalone reports whether the budget has the default size of a process without a cluster,
// because its member has never met another one, or is in shadow mode.
func (b *Budget) standalone(r *resolvedRules) bool {
	if r.burst != 0 {
		return false
	}
	c := b.shared.ClusterSize() // nil in shadow mode, too
	return c == nil || r.maxMembers == 0 && c.Standalone()
}

// limit returns the most that the bucket may hold now, including tokens that it has yet to lend.
func (b *Budget) limit() Tokens { return b.size() + Tokens(b.surplus.Load()) }

// size returns the capacity of the bucket, excluding tokens that it collects for lending.
func (b *Budget) size() Tokens {
	switch r := b.rules.Load(); {
	case r.burst != 0:
		return r.size()
	case b.standalone(r):
		return Of(DefaultBurst)
	}
	c, limit := b.shared.ClusterSize(), Of(MaxClusterBurst)
	if !c.Small() {
		limit = One * Tokens(min(max(c.Rate(), MinClusterBurst), MaxClusterBurst))
	}
	return limit
}

// baseRate returns this member's share of the base rate, in tokens per second.
func (b *Budget) baseRate(now time.Duration, mode inspect.RetryMode) float64 {
	if mode == inspect.RetryNone {
		return 0
	}
	r := b.rules.Load()
	if r.maxMembers > 0 {
		return r.baseRate / float64(r.maxMembers)
	}
	members := b.shared.ClusterSize().Peak(now)
	if members == 0 {
		return 0
	}
	return min(r.baseRate/float64(members), b.shared.ClusterSize().UsualRate()/2)
}
