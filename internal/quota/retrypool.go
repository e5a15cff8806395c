package quota

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
)

// The fleet's retry budget is a quota whose limit the members earn. Each member lends the tokens
// that overflow its own bucket, and aggregators distribute them by demand: as a level for members
// with a steady need, and on request for waiting retries. It uses the same reports and allocations
// as other quotas.

const (
	// MaxLentPerTick is how many tokens a member lends in a tick at most, unless a limit per second
	// needs more. A member that earns more is busy enough to pay for its own retries.
	MaxLentPerTick = 100

	poolSeconds    = 0.1              // seconds of lent tokens that the pool holds, if that exceeds minCapacity
	leaseSeconds   = 0.5              // seconds for which the free tokens must cover the levels
	limitSeconds   = 0.2              // seconds of a per-second limit that the pool holds at most
	rateSeconds    = 1.0              // time constant of the averages
	minLeasedWant  = 2.0              // demand per second from which a member gets a level instead of asking
	wantHeadroom   = 1.5              // a member's level is at most this multiple of its demand
	grantExpiry    = time.Second      // after which unused granted tokens return to the pool
	scarcityMemory = time.Second      // how long members are held to their fair shares after a denial
	idleRefresh    = 5 * time.Second  // between allocations while the fleet makes no retries
	callerExpiry   = 10 * time.Second // without a report, after which a member is no longer a caller
	smallFleet     = 128              // members up to which a tick allocates nothing

	// NegligibleRate is the number of retries per second below which the fleet counts as making none.
	NegligibleRate = 0.05
)

// RetryReport is the part of a Report that only retry budgets have. The first four fields are sums
// since the budget was made.
type RetryReport struct {
	Lent, Borrowed float64 // tokens
	Spent, Denied  float64 // retries that the member paid for in any way; that it could not pay for
	Capacity       float64 // tokens that the pool should hold at least
	Waiting        float64 // tokens for which retries are waiting
	Request        uint64  // number of the latest urgent report
}

// RetryAllocation is the part of an Allocation that only retry budgets have.
type RetryAllocation struct {
	Allowance float64 // the value up to which RetryReport.Borrowed may grow at once
	Request   uint64  // the number of the latest urgent report received from this member

	// These describe the fleet. The last three are per second.
	Members, Tokens     float64
	Lent, Spent, Denied float64
}

// RetryPool is an aggregator's state for the retry budget of one program for one service. It is not
// safe for concurrent use.
//
// Lent tokens refill it, the averages decay with time, and a member is dropped when its reports
// end. A pool without reports is dropped too, and the next one starts full.
type RetryPool struct {
	members     container.SortedTable[*borrower]
	begun       bool
	tokens      float64 // negative if members have used their levels for longer than the pool could pay
	minCapacity float64 // the median of the members' Capacity
	limit       float64 // the median of their limits per second; 0 means none
	credit      float64 // tokens that limit allows to be added now
	grants      grants

	lent, spent, denied average
	at, refusedAt       time.Duration
	fairShare           float64 // tokens per second for each member if demand exceeds the supply
}

// borrower is a member's latest report to the pool, and its latest allocation.
type borrower struct {
	name        string
	life, seq   uint64
	retries     RetryReport
	want, limit float64 // per second; see Report
	reportedAt  time.Duration
	rate        average // of the tokens that it borrows

	allowance float64
	grantedAt time.Duration
	counted   float64 // its part of grants.total
	level     float64
	sentAt    time.Duration
}

// Name returns the member's name.
func (b *borrower) Name() string { return b.name }

// granted returns how many tokens the member has been given, and has not reported as used.
func (b *borrower) granted(now time.Duration) float64 {
	if now-b.grantedAt > grantExpiry {
		return 0
	}
	return max(b.allowance-b.retries.Borrowed, 0)
}

// average is an exponentially weighted rate of events.
type average struct {
	rate float64
	at   time.Duration
}

func (a *average) add(now time.Duration, n float64) {
	a.rate, a.at = a.value(now)+n/rateSeconds, now
}

func (a *average) value(now time.Duration) float64 {
	return a.rate * Decay(max(Since(now, a.at), 0), rateSeconds)
}

// NewRetryPool returns a pool that has received no reports. It is full from the first report on.
func NewRetryPool(now time.Duration) *RetryPool { return &RetryPool{at: now, refusedAt: now - LongAgo} }

// Report records a member's report. life orders processes with the same name, and seq orders the
// reports of one process.
func (p *RetryPool) Report(now time.Duration, member string, life, seq uint64, r Report) {
	b := p.members.Get(member)
	if b != nil {
		stale := life < b.life || life == b.life && seq <= b.seq
		if stale {
			return
		}
	}
	if b == nil || life != b.life || r.Retries.Lent < b.retries.Lent {
		p.grants.cancel(b)
		// The member's totals start here.
		b = &borrower{name: member, retries: r.Retries, reportedAt: now, sentAt: now - idleRefresh, grantedAt: now - LongAgo}
		p.members.Set(b)
	}
	is, was := &r.Retries, &b.retries
	elapsed := min(max(Since(now, b.reportedAt), Tick.Seconds()), Lease.Seconds())
	lent := min(is.Lent-was.Lent, 2*max(MaxLentPerTick, p.limit))
	// A member cannot empty the pool by claiming to have used what it was never granted. The other
	// two aggregators may have granted it a little more than this one.
	borrowed := min(max(is.Borrowed-was.Borrowed, 0), b.granted(now)+2*b.level*elapsed+2)
	p.spent.add(now, max(is.Spent-was.Spent, 0))
	p.denied.add(now, max(is.Denied-was.Denied, 0))
	p.lent.add(now, lent)
	b.rate.add(now, borrowed)
	b.retries = r.Retries
	b.want = r.Want
	b.limit = r.Limit
	b.life = life
	b.seq = seq
	b.reportedAt = now
	p.grants.recount(now, b)
	if !p.begun {
		p.electSettings(now)
		p.tokens = p.capacity(now)
		p.begun = true
	}
	p.tokens -= borrowed
	p.deposit(now, lent)
}

// deposit adds tokens to the pool, as far as its capacity and the limit per second allow.
func (p *RetryPool) deposit(now time.Duration, tokens float64) {
	tokens = min(tokens, max(p.capacity(now)-p.tokens, 0))
	if p.limit > 0 {
		p.credit = min(p.credit+p.limit*max(Since(now, p.at), 0), max(p.limit*Tick.Seconds(), 1))
		tokens = min(tokens, p.credit)
		p.credit -= tokens
	}
	p.tokens += tokens
	p.at = now
}

// capacity returns how many tokens the pool may hold. It is small while the fleet makes few retries,
// which limits the burst at the start of an outage. It grows with a sustained retry rate, or the pool
// would discard tokens while it is too small to cover the members' levels.
func (p *RetryPool) capacity(now time.Duration) float64 {
	if p.limit > 0 {
		return max(limitSeconds*p.limit, 1)
	}
	lent := p.lent.value(now)
	return max(p.minCapacity, poolSeconds*lent, leaseSeconds*min(p.spent.value(now), lent), 1)
}

// electSettings adopts the median of the members' settings, so that no single member decides them.
func (p *RetryPool) electSettings(now time.Duration) {
	var buffer [smallFleet]float64
	median := func(of func(*borrower) float64) float64 {
		values := p.collect(buffer[:0], of)
		slices.Sort(values)
		return values[(len(values)-1)/2]
	}
	if p.members.Len() > 0 {
		p.minCapacity = median(func(b *borrower) float64 { return b.retries.Capacity })
		p.limit = median(func(b *borrower) float64 { return b.limit })
		p.tokens = min(p.tokens, p.capacity(now))
	}
}

// collect appends a value for each member to dst.
func (p *RetryPool) collect(dst []float64, of func(*borrower) float64) []float64 {
	dst = slices.Grow(dst, p.members.Len())
	for _, b := range p.members.All() {
		dst = append(dst, of(b))
	}
	return dst
}

// free returns the tokens that no member has been given.
func (p *RetryPool) free(now time.Duration) float64 {
	p.grants.expire(now)
	return p.tokens - p.grants.total
}

// Allocate responds to an urgent report. It grants the tokens that the member's retries wait for,
// as far as they are available.
func (p *RetryPool) Allocate(now time.Duration, member string) (Allocation, bool) {
	b := p.members.Get(member)
	if b == nil {
		return Allocation{}, false
	}
	free := p.free(now) + b.granted(now)
	if now-p.refusedAt < scarcityMemory && b.rate.value(now) > p.fairShare {
		free -= p.capacity(now) / 2 // the rest is for members that have had less than their share
	}
	grant := min(b.retries.Waiting, max(math.Floor(free), 0))
	if grant < b.retries.Waiting {
		p.refusedAt = now
	}
	p.grants.add(now, b, grant)
	return p.allocation(now, b), true
}

func (p *RetryPool) allocation(now time.Duration, b *borrower) Allocation {
	b.sentAt = now
	return Allocation{Level: b.level, Limit: p.limit, Retries: RetryAllocation{
		Allowance: b.retries.Borrowed + b.granted(now), Request: b.retries.Request,
		Members: float64(p.members.Len()), Tokens: max(p.tokens, 0),
		Lent: p.lent.value(now), Spent: p.spent.value(now), Denied: p.denied.value(now),
	}}
}

// Tick must be called once per tick. It shares the free tokens by max-min fairness, and calls send
// for each member that needs its level or the fleet's statistics.
func (p *RetryPool) Tick(now time.Duration, send func(member string, a Allocation)) {
	p.members.DropFunc(func(b *borrower) bool { return now-b.reportedAt > callerExpiry+GoneAfter })
	p.grants.recountAll(now, p.members.All())
	p.electSettings(now)
	want := func(b *borrower) float64 {
		if now-b.reportedAt > OverdueAfter || b.want < minLeasedWant {
			return 0
		}
		return wantHeadroom * b.want
	}
	var buffer [smallFleet]float64
	wants := p.collect(buffer[:0], want)
	p.fairShare = maxMinLevel(wants, p.lent.value(now))
	// Levels come from tokens that the pool has, not from expected ones: when an outage begins,
	// demand rises just as the members stop earning.
	level := maxMinLevel(wants, max(p.free(now), 0)/leaseSeconds)
	every := idleRefresh
	if p.spent.value(now)+p.denied.value(now) > NegligibleRate {
		every = refreshInterval
	}
	for _, b := range p.members.All() {
		was := b.level
		b.level = min(want(b), level)
		refreshDue := now-b.sentAt >= every && now-b.reportedAt <= callerExpiry
		if b.level > 0 || was > 0 || refreshDue {
			send(b.name, p.allocation(now, b))
		}
	}
}
