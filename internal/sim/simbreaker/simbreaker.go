// Package simbreaker makes the same decisions as breaker.Breaker, in simulated time.
//
// Package breaker guards calls with sony/gobreaker, which reads the clock itself and so
// cannot be used in a simulator. This package implements the same local state machine,
// which is gobreaker's with the additions of package breaker. Time and randomness are
// parameters: there is no clock, no lock, no goroutine, and no allocation after New. The
// tests in differential_test.go run both implementations on the same traces and compare them.
//
// The package has the state machine only. It leaves out dimming, hooks, latency, Retryable
// and Report.
//
// These are its rules. A life is the time between two complete resets of the machine, and a
// generation is the time between two changes of its state.
//
//  1. A closed breaker allows every attempt, a half-open one allows one probe at a time, and
//     an open one allows none. Each change of state begins a new generation with empty
//     counters. Outcomes of attempts from an earlier generation are dropped.
//  2. Outcomes are counted in a rolling window whose buckets begin with the generation. An
//     outcome counts in the bucket in which its attempt was allowed. Neutral outcomes are not
//     counted, and end a probe as if it had not been made.
//  3. The trip condition is checked only after failures. While others judge what may be load, the window of the process and
//     the cluster, attempts that took too long are not counted, unless the process makes one after the other and has somewhere
//     else to go, and at least nine of ten must have failed.
//  4. While advice binds the member, every attempt is allowed and none is counted. When the Era of
//     the advice has changed, a new life begins: closed, with empty counters.
//  5. A new life also begins if a probe has taken longer than both the open time and ten seconds,
//     or if nobody has asked an open breaker for a minute after its open time, or 20 s in a group. After a stuck
//     probe it is wary: the breaker opens at any failure until an attempt that it allowed succeeds.
//  6. The open time is OpenTimeout plus up to a tenth, drawn once in each life. If the member's
//     own path is broken, it is a second at most. Outcomes of an earlier life are dropped.
//  7. A breaker that has been open for half a second may be hastened, and then lets a probe through.
//     Each time that such a probe times out, the breaker must be open for twice as long before it
//     can be hastened again, up to the open time. A OnlyOne breaker is open only for that long, and for two
//     seconds at most.
//  8. Unless OpenTimeout is set, a retry may follow a failed probe through the open breaker, once in 20 s.
//     If it succeeds, a new life begins.
package simbreaker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// These constants have the values of the unexported constants of package breaker.
const (
	stuckAfter          = 10 * time.Second
	expires             = time.Minute
	expiresInGroup      = 20 * time.Second
	ownPath             = .9
	ownPathIn           = time.Second
	hastyIn             = 500 * time.Millisecond
	loneMost            = 2 * time.Second
	secondProbeInterval = 20 * time.Second
)

// Config has the fields of breaker.Config that configure the local rule. The zero value of a field
// means the same default as there.
type Config struct {
	Window              time.Duration // default 10 s, at least 10 ms
	OpenTimeout         time.Duration // default 10 s
	MinRequests         int           // default 20; negative turns the ratio rule off
	FailureRatio        float64       // default 0.8, at most 1
	ConsecutiveFailures int           // default 10, if they are unlikely to be chance; negative turns the rule off

	InGroup bool // it is that of a failover.Group
	OnlyOne bool // no other endpoint could take the calls, and OpenTimeout is the default

	// OneByOne reports whether the process makes one call after the other, so that its window has room for all. nil: it does not.
	OneByOne func(now time.Duration) bool

	byChance       bool // ConsecutiveFailures is the default
	ownOpenTimeout bool // OpenTimeout is not the default
	ruled          bool // the rule for opening is not the default
}

// State is the state of the local machine. Its values are those of breaker.State, without Dimmed,
// which comes from advice.
type State uint8

// The states.
const (
	Closed State = iota
	HalfOpen
	Open
)

func (s State) String() string {
	switch s {
	case Closed:
		return "closed"
	case HalfOpen:
		return "half-open"
	case Open:
		return "open"
	}
	return "unknown"
}

// Ticket identifies an attempt that was allowed, and says where to count its outcome. The outcome of
// the zero Ticket is not counted.
type Ticket struct {
	generation uint64
	age        int64 // number of the bucket
	second     bool  // see rule 8
}

// Breaker is the stand-in of one breaker.Breaker. It is not safe for concurrent
// use, and time must not run backwards from call to call. Make one with New.
type Breaker struct {
	config Config
	random *rand.Rand
	period time.Duration // of a bucket

	// One life.
	era           uint64
	born          uint64 // first generation of this life; a new life does not reset the numbering
	openFor       time.Duration
	wary          bool
	secondProbe   bool          // the next retry may go although the machine is open
	secondProbeAt time.Duration // from when a failed probe allows that

	// One generation.
	generation uint64
	state      State
	since      time.Duration
	broken     time.Duration // when it last changed from closed to open
	opened     time.Duration // when it last opened
	hasty      bool          // it was hastened
	hastened   int           // how often it was hastened since it was last closed
	window     window
	rows       model.Rows
	probing    bool          // a probe is under way
	probeAt    time.Duration // since when
}

// New returns the stand-in for a breaker that was created at time 0 under advice a. The jitter of
// the open time comes from r, which the caller may also use for other things. With a nil r there is
// no jitter. Here and below, a nil Advice means that the member has no cluster.
//
// New panics if breaker.New would not accept the Window, OpenTimeout or FailureRatio. Unlike
// breaker.New, it always allows both rules to be turned off, which gives a breaker that never opens.
func New(c Config, r *rand.Rand, a *model.Advice) *Breaker { return NewAt(0, c, r, a) }

// NewAt is like New, for a breaker that is created at time now. The buckets of the first generation
// begin at that time.
func NewAt(now time.Duration, c Config, r *rand.Rand, a *model.Advice) *Breaker {
	c = c.withDefaults()
	if c.Window < 10*time.Millisecond || c.OpenTimeout < 0 || !(c.FailureRatio >= 0 && c.FailureRatio <= 1) {
		panic(fmt.Sprintf("simbreaker: breaker.New would not take %+v", c))
	}
	b := &Breaker{config: c, random: r}
	b.period, b.window.n = buckets(c.Window)
	b.begin(now, heard(a).Era, false)
	return b
}

func (c Config) withDefaults() Config {
	c.ruled = c.MinRequests != 0 || c.FailureRatio != 0 || c.ConsecutiveFailures != 0
	c.ownOpenTimeout = c.OpenTimeout != 0
	c.Window = cmp.Or(c.Window, model.DefaultBreakerWindow)
	c.OpenTimeout = cmp.Or(c.OpenTimeout, model.DefaultOpenTimeout)
	c.MinRequests = cmp.Or(c.MinRequests, model.DefaultMinRequests)
	c.FailureRatio = cmp.Or(c.FailureRatio, model.DefaultFailureRatio)
	if c.ConsecutiveFailures == 0 {
		c.ConsecutiveFailures, c.byChance = model.DefaultConsecutiveFailures, true
	}
	return c
}

// Allow reports whether an attempt may be sent under advice a. It does not apply the dimmer and the
// retry mode: call it only for attempts that these let through. For each attempt that Allow admits,
// call Done once with its outcome.
func (b *Breaker) Allow(now time.Duration, a *model.Advice) (Ticket, bool) {
	a = heard(a)
	if a.Binds() {
		return Ticket{}, true
	}
	b.renew(now, a.Era)
	b.advance(now, a)
	switch {
	case b.state == Open, b.state == HalfOpen && b.probing:
		return Ticket{}, false
	case b.state == HalfOpen:
		b.probing, b.probeAt = true, now
	}
	return Ticket{generation: b.generation, age: b.window.age}, true
}

// AllowRetry is Allow for an attempt that is a retry.
func (b *Breaker) AllowRetry(now time.Duration, a *model.Advice) (Ticket, bool) {
	t, ok := b.Allow(now, a)
	if !ok && b.state == Open && b.secondProbe {
		b.secondProbe = false
		return Ticket{generation: b.generation, second: true}, true
	}
	return t, ok
}

// Done counts the outcome of an attempt that Allow admitted. a is the advice that is in force when the
// attempt ends. Done must not be called more than once for a Ticket.
func (b *Breaker) Done(now time.Duration, t Ticket, o model.Outcome, a *model.Advice) {
	if t.generation < b.born {
		return
	}
	if t.second {
		if o == model.Success {
			b.begin(now, b.era, false)
		}
		return
	}
	if one := b.config.OneByOne; o == model.Slow && a != nil && b.leavesLoad(a) && (b.config.OnlyOne || one == nil || !one(now)) {
		o = model.Neutral
	}
	if o == model.Success {
		b.wary = false // even if the success comes too late to be counted
	}
	b.grow(now)
	switch {
	case t.generation != b.generation:
	case b.state == HalfOpen:
		b.probed(now, o)
	case o == model.Success:
		b.window.success(t.age)
	case o != model.Neutral:
		b.window.failure(t.age)
		if b.trips(heard(a)) {
			b.turn(now, Open)
		}
	}
}

// State returns the state of the local machine under advice a, which must not be in force. It does not
// look at the Era of a: if the end of advice should begin a new life, State returns the old state until
// the next Allow.
//
// It changes nothing.
func (b *Breaker) State(now time.Duration, a *model.Advice) State {
	switch {
	case b.stuck(now):
		return Closed
	case b.state == Open && now-b.since > b.openTime(a):
		return HalfOpen
	}
	return b.state
}

// OpenFor returns how long the local machine has been open. It returns 0 if the machine is not open, or if
// advice a is in force.
func (b *Breaker) OpenFor(now time.Duration, a *model.Advice) time.Duration {
	if heard(a).Binds() || b.State(now, a) != Open {
		return 0
	}
	return now - b.since
}

// Hasten makes an open machine allow the next attempt, and reports whether it did. It works like
// breaker.Hasten.
func (b *Breaker) Hasten(now time.Duration, a *model.Advice) bool {
	a = heard(a)
	if a.Binds() || a.Outage.Down() {
		return false
	}
	b.renew(now, a.Era)
	wait := min(hastyIn<<min(b.hastened, 10), b.openFor)
	if b.state != Open || now-b.since <= wait || b.hasty {
		return false
	}
	b.hasty = true
	b.hastened++
	return true
}

// OwnPath reports whether the member's own path is broken. It works like breaker.OwnPath.
func (b *Breaker) OwnPath(a *model.Advice) bool {
	a = heard(a)
	return a.Coordinated() && !a.Binds() && b.era == a.Era && b.state != Closed && a.WellSince(b.broken)
}

// probed handles the outcome of a probe.
func (b *Breaker) probed(now time.Duration, o model.Outcome) {
	b.probing = false
	switch o {
	case model.Neutral:
	case model.Success:
		b.turn(now, Closed)
	default:
		if o == model.Failure {
			b.hastened = 0 // it has cost next to nothing
		} else if b.config.OnlyOne {
			b.hastened++
		}
		b.turn(now, Open)
	}
}

// trips reports whether a failure opens the machine.
func (b *Breaker) trips(a *model.Advice) bool {
	b.rows.Add(b.window.sum.inRow, b.window.sum.ok)
	ratio := b.config.FailureRatio
	if b.leavesLoad(a) {
		ratio = max(ratio, ownPath)
	}
	return b.wary || b.config.tripped(ratio, b.window.sum, &b.rows)
}

// leavesLoad reports whether others judge what may be load. Who has set the rule for opening means it, and only a cluster
// knows better.
func (b *Breaker) leavesLoad(a *model.Advice) bool {
	return a.Lately && !(b.config.ruled && a.Alone())
}

func (c *Config) tripped(ratio float64, n counts, r *model.Rows) bool {
	if c.ConsecutiveFailures > 0 && int64(r.Last) >= int64(c.ConsecutiveFailures) && !(c.byChance && r.ByChance(n.failed)) {
		return true
	}
	done := n.ok + n.failed
	return c.MinRequests > 0 && int64(done) >= int64(c.MinRequests) &&
		float64(n.failed) >= ratio*float64(done)
}

// renew begins a new life if advice has ended since this one began, if a probe has taken too long, or if
// the machine has been open and nobody has asked it for too long. See rules 4 and 5.
func (b *Breaker) renew(now time.Duration, era uint64) {
	if era > b.era || b.stuck(now) {
		b.begin(now, max(b.era, era), era <= b.era && b.probing)
	}
}

func (b *Breaker) stuck(now time.Duration) bool {
	if b.state == HalfOpen && b.probing {
		return now-b.probeAt > max(b.openFor, stuckAfter)
	}
	age := now - b.opened
	return b.state != Closed && (age > b.openFor+expires || b.config.InGroup && age > b.openFor+expiresInGroup)
}

func (b *Breaker) begin(now time.Duration, era uint64, wary bool) {
	b.era, b.wary = era, wary
	b.openFor = b.config.OpenTimeout
	if b.random != nil {
		b.openFor += time.Duration(b.random.Int64N(int64(b.config.OpenTimeout)/10 + 1))
	}
	b.turn(now, Closed)
	b.born = b.generation
}

// advance updates the machine to the time now.
func (b *Breaker) advance(now time.Duration, a *model.Advice) {
	b.grow(now)
	if b.state == Open && now-b.since > b.openTime(a) {
		b.turn(now, HalfOpen)
	}
}

func (b *Breaker) grow(now time.Duration) {
	if b.state == Closed {
		b.window.grow(int64((now - b.since) / b.period))
	}
}

// openTime returns how long the machine stays open.
func (b *Breaker) openTime(a *model.Advice) time.Duration {
	switch {
	case b.hasty:
		return min(b.openFor, hastyIn)
	case b.OwnPath(a):
		return min(b.openFor, ownPathIn)
	case b.config.OnlyOne:
		return min(b.openFor, hastyIn<<min(b.hastened, 10), loneMost)
	}
	return b.openFor
}

// turn changes the state and begins a new generation.
func (b *Breaker) turn(now time.Duration, s State) {
	b.generation++
	if s == Open && b.state == Closed {
		b.broken, b.secondProbeAt = now, now+secondProbeInterval
	} else if s == Open && now >= b.secondProbeAt && !b.config.ownOpenTimeout {
		b.secondProbe, b.secondProbeAt = true, now+secondProbeInterval
	}
	if s == Open {
		b.opened = now
	}
	b.state, b.since = s, now
	b.window.clear()
	b.rows = model.Rows{}
	b.probing, b.hasty = false, false
	if s == Closed {
		b.hastened, b.secondProbe = 0, false
	}
}

var alone = &model.Advice{Phi: model.PhiFull}

func heard(a *model.Advice) *model.Advice {
	if a == nil {
		return alone
	}
	return a
}
