package budget

import (
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Rules say what an Account earns and holds. In each float, zero means the default and a
// negative number means none.
type Rules struct {
	// Ratio is how many tokens a first attempt earns. The default is DefaultRatio.
	Ratio float64

	// MaxRatio is the most that a call can earn in a cluster, where successes pay for retries,
	// too. The default is DefaultMaxRatio, or Ratio if either Ratio or MaxMembers is set.
	MaxRatio float64

	// Burst is the maximum number of tokens in the account, and the number it starts with.
	// A negative value means that it starts empty and holds at most one token.
	//
	// The default is PaidBurst where successes pay for retries, as they do only with this
	// default. Without a cluster it is DefaultBurst. Otherwise it is lower, because bursts
	// add up over the members: MostClusterBurst, but if there are many members, only as many as
	// each makes first attempts per second, and at least LeastClusterBurst, with which every
	// account starts. A member that has never met another one has the default without a
	// cluster, unless MaxMembers says that there will be others.
	Burst float64

	// Stipend is how many tokens per second the whole cluster mints. Each member mints its
	// share (see Account). The default is DefaultStipend.
	Stipend float64

	// MaxMembers is the largest number of members that the cluster can have, or 0 if
	// unknown.
	MaxMembers int

	// PerSecond limits the retries a second of all members together. 0 means no such limit.
	PerSecond float64
}

// Hard reports whether the rules state an upper limit for all retries: as a share of the calls, or
// per second. Then no attempt that follows one which has reached a server is free.
func (r Rules) Hard() bool {
	return r.PerSecond > 0 || r.Ratio > 0 && r.Stipend < 0 || r.Ratio < 0 && r.Stipend > 0
}

// Account is a Ledger that follows Rules and, if there is a cluster, the cluster's advice.
// It makes every decision of a retry budget. Like the Ledger it is pure: callers pass in
// the time, the random numbers and the retry mode, and it reads the advice without ever
// waiting for any. It is safe for concurrent use.
//
// If MaxMembers is set, the account's share of the stipend is Stipend / MaxMembers, which
// is a hard limit in any partition. Otherwise it is Stipend divided by the largest number
// of members seen lately, and at most half of the member's own rate of first attempts. A
// member that has lost all others then keeps its last share, and one that has never met
// another mints nothing.
type Account struct {
	ledger Ledger
	shared coord.Service
	rules  atomic.Pointer[resolvedRules] // replaced by SetRules

	coordinator  coord.Coordinator
	fleet        atomic.Pointer[Fleet] // nil until Join
	own, surplus atomic.Int64          // Tokens; see Pool

	turned atomic.Int64 // when a retry by Want.Turn was last free
	futile futility

	// Burned, if set before the account is used, is called with the number of tokens that a
	// verdict has burned, by the first caller that notices.
	Burned func(Tokens)

	// Lent and Borrowed, if set before the account is used, are called with the tokens that go to and
	// come from the fleet.
	Lent, Borrowed func(Tokens)
}

// NewAccount opens an account. A nil service means that there is no cluster: nobody empties
// the account, and there is no stipend unless MaxMembers is set.
func NewAccount(now time.Duration, r Rules, shared coord.Service) *Account {
	lone := shared == nil
	if lone {
		shared = coord.Nobody
	}
	a := &Account{shared: shared, coordinator: coord.CoordinatorOf(shared)}
	rules := r.resolve(lone)
	a.rules.Store(rules)
	start := Of(LeastClusterBurst)
	switch {
	case a.Pays():
		start = Of(PaidBurst)
	case rules.burst != 0:
		start = max(rules.burst, 0)
	case a.alone(rules):
		start = a.limit()
	}
	a.ledger.open(now, start)
	a.turned.Store(int64(now))
	a.ledger.burns.Store(shared.Burns()) // earlier verdicts do not concern this account
	return a
}

// resolvedRules are Rules with their defaults filled in. They are immutable, so that calls can read
// them without a lock.
type resolvedRules struct {
	given   Rules
	lone    bool // the account has no cluster
	ratio   Tokens
	success Tokens // what a success pays for retries; see Succeeded
	burst   Tokens // 0: follows the traffic; negative: at most one token, starting with none
	stipend float64
	max     int
	hard    bool // see Rules.Hard

	perSecond float64
	limiter   *rate.Limiter // nil without Rules.PerSecond
}

func (r Rules) resolve(lone bool) *resolvedRules {
	v := &resolvedRules{
		given: r, lone: lone,
		ratio:   Of(orDefault(r.Ratio, DefaultRatio)),
		stipend: orDefault(r.Stipend, DefaultStipend),
		max:     r.MaxMembers,
		hard:    r.Hard(),

		perSecond: max(r.PerSecond, 0), limiter: newLimiter(r.PerSecond),
	}
	switch {
	case r.Burst > 0:
		v.burst = max(Of(r.Burst), 1)
	case r.Burst < 0:
		v.burst = -1
	case lone:
		v.burst = Of(DefaultBurst)
	case r.MaxRatio > 0 || r.MaxRatio == 0 && r.Ratio == 0 && r.MaxMembers == 0:
		most := Of(orDefault(r.MaxRatio, DefaultMaxRatio))
		v.success = max(min(Of(SuccessPays), most-v.ratio), 0)
	}
	return v
}

// SetRules replaces the rules of the account. The account keeps its balance or its debt, except for
// tokens that no longer fit, which are booked as cut. A larger bucket has to be filled by earning, so
// changing the rules never creates tokens.
func (a *Account) SetRules(now time.Duration, r Rules) {
	old := a.rules.Load()
	if r == old.given {
		return
	}
	a.ledger.Mint(now, a.rate(now, a.shared.Mode()), a.limit()) // the old stipend applies until now
	rules := r.resolve(old.lone)
	if old.limiter != nil && rules.limiter != nil {
		rules.limiter = old.limiter // a new one would start full; withinRate adjusts the rate
	}
	a.rules.Store(rules)
	a.ledger.Lend(a.limit(), false)
}

// orDefault resolves a float of Rules: zero means def, and a negative number means 0.
func orDefault(v, def float64) float64 {
	if v == 0 {
		return def
	}
	return max(v, 0)
}

// FirstTry adds what a first attempt earns. mode says which retries may go to its endpoint.
// Under RetryNone it earns nothing: tokens that were saved up meanwhile and released
// together would cause the trouble again.
func (a *Account) FirstTry(now time.Duration, mode coord.Mode) {
	if a.Earn(mode) {
		return
	}
	a.follow(now, mode)
	if mode != coord.RetryNone {
		a.ledger.Earn(a.rules.Load().ratio, a.limit())
	}
}

// Repeated is FirstTry for a call within a retry. To the endpoint its first attempt is one too, for which the call around it
// has paid. So it earns nothing, and takes a token from the retries that this one would make: of both together the endpoint
// gets no more retries than one may send.
func (a *Account) Repeated(now time.Duration, mode coord.Mode) {
	a.follow(now, mode)
	a.ledger.Charge(One)
}

// Succeeded says that an attempt has succeeded, which pays for retries in a cluster unless the user has set limits. Where
// hardly anything succeeds there are hardly any retries, and where one in two does, each call may have some. How many may be
// under way is up to package window. Like FirstTry it earns nothing while retries are off.
func (a *Account) Succeeded(t *Tries) {
	a.futile.succeeded(t.hung)
	if limit := paidBurst + Tokens(a.surplus.Load()); a.Pays() && !a.ledger.holds(limit) && a.shared.Mode() != coord.RetryNone {
		a.ledger.Earn(a.rules.Load().success, limit)
	}
}

// Pays reports whether successes pay for retries.
func (a *Account) Pays() bool { return a.rules.Load().success > 0 }

// Hard reports whether the rules of the account are; see Rules.Hard.
func (a *Account) Hard() bool { return a.rules.Load().hard }

// Earns returns what the next first attempt earns. It is 0 while retries are off.
func (a *Account) Earns() Tokens {
	if a.shared.Mode() == coord.RetryNone {
		return 0
	}
	return a.rules.Load().ratio
}

// Earn is the part of FirstTry that needs no clock, because reading one would be a tenth of
// the cost of a healthy call. If the account has to follow new advice first, Earn does
// nothing and returns false. Then call FirstTry.
func (a *Account) Earn(mode coord.Mode) bool {
	if mode == coord.RetryNone || a.shared.Burns() != a.ledger.Burns() {
		return false
	}
	if limit := a.limit(); !a.ledger.holds(limit) {
		a.ledger.Earn(a.rules.Load().ratio, limit)
	}
	return true
}

// Want describes a retry that is to be paid for.
type Want struct {
	Mode coord.Mode // which retries may go to its endpoint
	// Double says that the call is itself part of a retry. This one then costs twice as much,
	// because only one of the two loops should retry, not both.
	Double bool
	// Turn says that the retry goes to another endpoint than the attempt before it, and
	// that this is not for a service below. Such a retry may go without a token once a
	// second. Otherwise a client that calls every few seconds, and earns next to nothing,
	// would stay with an endpoint that is down. The other endpoint gets no more of these
	// retries than there are calls.
	Turn bool
	// Hung says that the attempt before it has timed out.
	Hung bool
}

// turnEvery is how often a retry by Want.Turn is free.
const turnEvery = time.Second

func (w Want) price() Tokens {
	if w.Double {
		return 2 * One
	}
	return One
}

// Token is the price of a retry, to be given back if the retry is never sent. The zero
// Token stands for a retry that cost nothing.
type Token struct {
	burns  uint64 // the ledger's Burns when the token was taken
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
	Held                   // the account held the full price
	Borrowed               // the fleet's pool paid it
	Debt                   // the account held part of the price, and went into debt for the rest
)

// Take pays for a retry before the wait that precedes it. If the account holds the full
// price, Take spends it at once. If not, the retry may be free (see Want.Turn). Otherwise coin
// decides, which must be uniform in [0, 1) (see Ledger.Take).
func (a *Account) Take(now time.Duration, w Want, coin float64) (t Token, ok bool) {
	if a.follow(now, w.Mode); w.Mode == coord.RetryNone {
		return Token{}, false
	}
	a.ledger.Mint(now, a.rate(now, w.Mode), a.limit())
	t = Token{burns: a.ledger.Burns(), price: w.price(), source: Held}
	switch {
	case a.Pooled():
		return a.takePooled(now, t)
	case a.ledger.Take(t.price, 1): // 1 rules out a debt
		return t, a.withinRate(now, t)
	case w.Turn && a.turns(now):
		return Token{}, true
	case a.ledger.Take(t.price, coin):
		t.source = Debt
		return t, a.withinRate(now, t)
	}
	return Token{}, false
}

// turns reports whether a retry by Want.Turn is free now. It never is if first attempts
// earn nothing, because then there are to be no retries, nor under a hard limit.
func (a *Account) turns(now time.Duration) bool {
	r, last := a.rules.Load(), a.turned.Load()
	return r.ratio > 0 && !r.hard && now-time.Duration(last) >= turnEvery && a.turned.CompareAndSwap(last, int64(now))
}

// GiveBack returns a token whose retry was never sent. Call it at most once per token.
func (a *Account) GiveBack(t Token) {
	if t.price > 0 {
		a.ledger.GiveBack(t.price, t.burns, a.limit())
	}
}

// Tokens returns what the account holds, without the stipend since the last Take. It is at
// most the burst, and at least -1, which is a debt.
func (a *Account) Tokens(now time.Duration) float64 {
	a.follow(now, coord.RetryAll)
	if a.Pooled() { // the rest is about to be lent
		return min(a.ledger.Balance(), a.size()).Float()
	}
	return a.ledger.Balance().Float()
}

// Balance returns the current balance without following new advice first.
func (a *Account) Balance() Tokens { return a.ledger.Balance() }

// Books shows where every token came from and went.
func (a *Account) Books() Books { return a.ledger.Books() }

// follow empties the ledger if the advice has asked for that. The stipend for the time
// before is then lost too, as it is for all of the time in which retries are off.
func (a *Account) follow(now time.Duration, mode coord.Mode) {
	burned, ok := a.ledger.Burn(a.shared.Burns(), min(a.Reserve(), a.size()))
	if ok || mode == coord.RetryNone {
		a.ledger.Mint(now, 0, a.limit())
	}
	if burned > 0 && a.Burned != nil {
		a.Burned(burned)
	}
}

// alone reports whether the account follows the rules of a lone client, because its member
// has never met another one, or follows local rules only.
func (a *Account) alone(r *resolvedRules) bool {
	if r.burst != 0 {
		return false
	}
	c := a.shared.Company() // nil in shadow mode, too
	return c == nil || r.max == 0 && c.Alone()
}

// limit returns the most that the ledger may hold now, including what it has yet to lend.
func (a *Account) limit() Tokens { return a.size() + Tokens(a.surplus.Load()) }

// size returns the size of the account's own bucket.
func (a *Account) size() Tokens {
	switch r := a.rules.Load(); {
	case r.success > 0:
		return paidBurst
	case a.alone(r):
		return Of(DefaultBurst)
	case r.burst > 0:
		return r.burst
	case r.burst < 0:
		return One
	}
	c, limit := a.shared.Company(), Of(MostClusterBurst)
	if !c.Few() {
		limit = One * Tokens(min(max(c.Rate(), LeastClusterBurst), MostClusterBurst))
	}
	return limit
}

// rate returns this member's share of the stipend, in tokens per second.
func (a *Account) rate(now time.Duration, mode coord.Mode) float64 {
	if mode == coord.RetryNone {
		return 0
	}
	r := a.rules.Load()
	if r.max > 0 {
		return r.stipend / float64(r.max)
	}
	width := a.shared.Company().Width(now)
	if width == 0 {
		return 0
	}
	return min(r.stipend/float64(width), a.shared.Company().Usual()/2)
}
