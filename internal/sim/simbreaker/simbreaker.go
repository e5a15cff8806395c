// Package simbreaker is a deterministic model of the circuit breaker breaker.Breaker, in simulated
// time.
//
// Package breaker guards calls with sony/gobreaker, which reads the clock itself and so cannot be
// used in a simulator. This package implements the same local state machine, which is gobreaker's
// with the additions of package breaker. Time and randomness are parameters: there is no clock, no
// lock, no goroutine, and no allocation after New. The tests in differential_test.go run both
// implementations on the same traces and compare them.
//
// The package has the state machine only, and takes its decisions from model.BreakerRules. It leaves
// out throttling, hooks, latency, Retryable and Report.
//
// These are its rules. A life is the time between two complete resets of the machine, and a
// generation is the time between two changes of its state.
//
//  1. A closed breaker allows every attempt, a half-open one allows one probe at a time, and an
//     open one allows none. Each change of state begins a new generation with empty counters.
//     Outcomes of attempts from an earlier generation are dropped.
//  2. Outcomes are counted in a rolling window whose buckets begin with the generation. An outcome
//     counts in the bucket in which its attempt was allowed. Neutral outcomes are not counted, and
//     end a probe as if it had not been made.
//  3. The trip condition is checked only after failures. While overload is left to the concurrency
//     limiter and the cluster, at least nine of ten attempts must have failed. Timeouts are then
//     not counted, unless the process calls sequentially and has another endpoint.
//  4. While advice binds the member, every attempt is allowed and none is counted. When the Generation of
//     the advice has changed, a new life begins: closed, with empty counters.
//  5. A new life also begins if a probe has taken longer than both the open time and ten seconds,
//     or if an open breaker has been unused for a minute after its open time (20 s in a group).
//     After a stuck probe the breaker is wary: it opens at any failure until an attempt that it
//     allowed succeeds.
//  6. The open time is OpenTimeout plus up to a tenth, drawn once in each life. If only this
//     member's network path is broken, it is a second at most. Outcomes of an earlier life are
//     dropped.
//  7. A breaker that has been open for half a second may be asked for an early probe. Each time
//     such a probe times out, the wait for the next one doubles, up to the open time. A breaker
//     with SoleEndpoint stays open only for that wait, and for two seconds at most. So does
//     one outside a group, unless OpenTimeout is set.
//  8. Unless OpenTimeout is set, a retry may follow a failed probe through the open breaker, once
//     in 20 s. If it succeeds, a new life begins.
package simbreaker

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Config has the fields of breaker.Config that configure the local rule. The zero value of a field
// means the same default as there.
type Config struct {
	Window              time.Duration // default 10 s, at least 10 ms
	OpenTimeout         time.Duration // default 10 s
	MinRequests         int           // default 20; negative turns the ratio rule off
	FailureRatio        float64       // default 0.9, at most 1
	ConsecutiveFailures int           // default 10, if they are unlikely to be chance; negative turns the rule off

	InGroup      bool // the breaker belongs to a failover.Group
	SoleEndpoint bool // no other endpoint could take the calls

	// Sequential reports whether the process makes one call at a time, so that its concurrency
	// limit refuses none. nil means false.
	Sequential func(now time.Duration) bool

	// Bypassed reports whether the endpoint is unresponsive, and its group has recently sent calls to
	// another one. Timeouts then count, and any failure opens the breaker. nil means false.
	Bypassed func(now time.Duration) bool
}

// State is the state of the local machine. Its values are those of breaker.State, without the
// throttled state, which comes from advice.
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

// Ticket identifies an attempt that was allowed, and says where to count its outcome. The outcome
// of the zero Ticket is not counted.
type Ticket struct {
	generation uint64
	age        int64 // number of the bucket
	second     bool  // see rule 8
}

// Breaker models one breaker.Breaker. It is not safe for concurrent use, and time must not run
// backwards from call to call. Create one with New.
type Breaker struct {
	config     model.BreakerRules
	sole       bool // SoleEndpoint, and OpenTimeout is the default
	sequential func(now time.Duration) bool
	bypassed   func(now time.Duration) bool
	random     *rand.Rand
	period     time.Duration // of a bucket

	// One life.
	era           uint64
	born          uint64 // first generation of this life; a new life does not reset the numbering
	openFor       time.Duration
	wary          bool
	secondProbe   bool          // the next retry is allowed although the machine is open
	secondProbeAt time.Duration // a failed probe sets secondProbe from this time on

	// One generation.
	generation  uint64
	state       State
	since       time.Duration
	trippedAt   time.Duration // when it last changed from closed to open
	opened      time.Duration // when it last opened
	earlyProbe  bool          // an early probe was requested
	earlyProbes int32         // doublings of the wait for an early probe
	rolling     rollingWindow
	rows        model.FailureRuns
	probing     bool          // a probe is in flight
	probeAt     time.Duration // when that probe began
}

// New returns the model of a breaker that was created at time 0 under advice a. The jitter of the
// open time comes from r, which the caller may also use for other things. With a nil r there is no
// jitter. In all functions of this package, a nil Advice means that there is neither a cluster nor a
// concurrency limit.
//
// New panics if breaker.New would not accept the Window, OpenTimeout or FailureRatio. Unlike
// breaker.New, it always allows both rules to be turned off, which gives a breaker that never
// opens.
func New(c Config, r *rand.Rand, a *model.Advice) *Breaker { return NewAt(0, c, r, a) }

// NewAt is like New, for a breaker that is created at time now. The buckets of the first generation
// begin at that time.
func NewAt(now time.Duration, config Config, r *rand.Rand, a *model.Advice) *Breaker {
	c := config.rules()
	if c.Window < 10*time.Millisecond || c.OpenTimeout < 0 || !(c.FailureRatio >= 0 && c.FailureRatio <= 1) {
		panic(fmt.Sprintf("simbreaker: breaker.New would not take %+v", c))
	}
	b := &Breaker{config: c, sole: config.SoleEndpoint && c.MinOpen == 0, sequential: config.Sequential, bypassed: config.Bypassed, random: r}
	b.period, b.rolling.n = buckets(c.Window)
	b.begin(now, orNoAdvice(a).Generation, false)
	return b
}

func (c Config) rules() model.BreakerRules {
	return model.BreakerRules{
		Window: c.Window, OpenTimeout: c.OpenTimeout, InGroup: c.InGroup,
		MinRequests: c.MinRequests, FailureRatio: c.FailureRatio, ConsecutiveFailures: c.ConsecutiveFailures,
	}.Resolve()
}

// Allow reports whether an attempt may be sent under advice a. It does not apply the admit ratio
// and the retry mode: call it only for attempts that these let through. For each attempt that Allow
// admits, call Done once with its outcome.
func (b *Breaker) Allow(now time.Duration, a *model.Advice) (Ticket, bool) {
	a = orNoAdvice(a)
	if a.ReplacesBreaker() {
		return Ticket{}, true
	}
	b.renew(now, a.Generation)
	b.advance(now, a)
	switch {
	case b.state == Open, b.state == HalfOpen && b.probing:
		return Ticket{}, false
	case b.state == HalfOpen:
		b.probing, b.probeAt = true, now
	}
	return Ticket{generation: b.generation, age: b.rolling.age}, true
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

// Done counts the outcome of an attempt that Allow admitted. a is the advice that is in force when
// the attempt ends. Done must not be called more than once for a Ticket.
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
	bypassed := o.Failed() && b.bypassed != nil && b.bypassed(now)
	if o == model.Slow && !b.config.CountsTimeout(b.config.DelegatesOverload(orNoAdvice(a)), b.sole, !bypassed && (b.sequential == nil || !b.sequential(now))) {
		o = model.Neutral
	}
	if o == model.Success {
		b.wary = false // even if the success comes too late to be counted
	}
	switch {
	case t.generation != b.generation:
	case b.state == HalfOpen:
		b.probed(now, o)
	case o == model.Success:
		b.grow(now)
		b.rolling.success(t.age)
	case o != model.Neutral:
		b.grow(now)
		b.rolling.failure(t.age)
		if b.trips(orNoAdvice(a)) || bypassed {
			b.setState(now, Open)
		}
	}
}

// State returns the state of the local machine under advice a, which must not be in force. It does
// not look at the Generation of a: if the end of advice should begin a new life, State returns the old
// state until the next Allow.
//
// It changes nothing.
func (b *Breaker) State(now time.Duration, a *model.Advice) State {
	switch {
	case b.stuck(now):
		return Closed
	case b.state == Open && now-b.since > b.config.OpenTime(new(b.describe(a))):
		return HalfOpen
	}
	return b.state
}

// OpenFor returns how long the local machine has been open. It returns 0 if the machine is not
// open, or if advice a is in force.
func (b *Breaker) OpenFor(now time.Duration, a *model.Advice) time.Duration {
	if orNoAdvice(a).ReplacesBreaker() || b.State(now, a) != Open {
		return 0
	}
	return now - b.since
}

// ProbeEarly makes an open machine allow the next attempt, and reports whether it did. See rule 7.
func (b *Breaker) ProbeEarly(now time.Duration, a *model.Advice) bool {
	a = orNoAdvice(a)
	if a.ReplacesBreaker() || a.Outage.Down() {
		return false
	}
	b.renew(now, a.Generation)
	wait := b.describe(a).EarlyProbeDelay()
	if b.state != Open || now-b.since <= wait || b.earlyProbe {
		return false
	}
	b.earlyProbe = true
	b.earlyProbes++
	return true
}

// OwnPath reports whether only this member's network path is broken: its breaker has opened
// although the cluster finds the endpoint healthy.
func (b *Breaker) OwnPath(a *model.Advice) bool {
	a = orNoAdvice(a)
	return a.Coordinated() && !a.ReplacesBreaker() && b.era == a.Generation && b.state != Closed && a.HealthyAt(b.trippedAt)
}

// probed handles the outcome of a probe.
func (b *Breaker) probed(now time.Duration, o model.Outcome) {
	b.probing = false
	switch o {
	case model.Neutral:
	case model.Success:
		b.setState(now, Closed)
	default:
		if o == model.Failure {
			b.earlyProbes = 0 // a fast failure costs almost nothing
		} else if b.sole {
			b.earlyProbes++
		}
		b.setState(now, Open)
	}
}

// trips reports whether a failure opens the machine.
func (b *Breaker) trips(a *model.Advice) bool {
	b.rows.Add(b.rolling.sum.streak, b.rolling.sum.ok)
	return b.wary || b.config.Trips(b.rolling.sum.ok, b.rolling.sum.failed, &b.rows, b.config.DelegatesOverload(a))
}

// renew begins a new life if advice has ended since this one began, if a probe has taken too long,
// or if the machine has been open and unused for too long. See rules 4 and 5.
func (b *Breaker) renew(now time.Duration, era uint64) {
	if era > b.era || b.stuck(now) {
		b.begin(now, max(b.era, era), era <= b.era && b.probing)
	}
}

func (b *Breaker) stuck(now time.Duration) bool {
	since := b.opened
	if b.probing {
		since = b.probeAt
	}
	return b.state != Closed && b.config.Stuck(b.openFor, now-since, b.probing)
}

func (b *Breaker) begin(now time.Duration, era uint64, wary bool) {
	b.era, b.wary = era, wary
	b.openFor = b.config.OpenTimeout
	if b.random != nil {
		b.openFor += time.Duration(b.random.Int64N(int64(b.config.OpenTimeout)/10 + 1))
	}
	b.setState(now, Closed)
	b.born = b.generation
}

// advance updates the machine to the time now.
func (b *Breaker) advance(now time.Duration, a *model.Advice) {
	b.grow(now)
	if b.state == Open && now-b.since > b.config.OpenTime(new(b.describe(a))) {
		b.setState(now, HalfOpen)
	}
}

func (b *Breaker) grow(now time.Duration) {
	if b.state == Closed {
		b.rolling.grow(int64((now - b.since) / b.period))
	}
}

func (b *Breaker) describe(a *model.Advice) model.OpenBreaker {
	return model.OpenBreaker{Timeout: b.openFor, EarlyProbes: b.earlyProbes, Hastened: b.earlyProbe, OwnPath: b.OwnPath(a), Paced: b.sole}
}

// setState changes the state and begins a new generation.
func (b *Breaker) setState(now time.Duration, s State) {
	b.generation++
	if s == Open && b.state == Closed {
		b.trippedAt, b.secondProbeAt = now, now+model.SecondProbeInterval
	} else if s == Open && now >= b.secondProbeAt && b.config.MinOpen == 0 {
		b.secondProbe, b.secondProbeAt = true, now+model.SecondProbeInterval
	}
	if s == Open {
		b.opened = now
	}
	b.state, b.since = s, now
	b.rolling.clear()
	b.rows = model.FailureRuns{}
	b.probing, b.earlyProbe = false, false
	if s == Closed {
		b.earlyProbes, b.secondProbe = 0, false
	}
}

var noAdvice = &model.Advice{AdmitRatio: model.AdmitAll}

func orNoAdvice(a *model.Advice) *model.Advice {
	if a == nil {
		return noAdvice
	}
	return a
}
