package call

import (
	"cmp"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

const (
	// DefaultMaxWait is how long a call waits at most by default. Most failovers of a database and
	// most bursts take less.
	DefaultMaxWait = 30 * time.Second

	// Forever is the longest duration. It keeps the sum of a clock reading and a configured duration
	// from overflowing.
	Forever = 100 * 365 * 24 * time.Hour

	// MinProbeDelay is the lower bound of BaseDelay and MaxDelay for attempts that cost no token.
	MinProbeDelay = 50 * time.Millisecond

	// minSchedule is the length below which a retry schedule asks for a quick failure. No probe
	// would fit into it.
	minSchedule = waitqueue.DefaultProbeInterval

	// maxScheduleRetries bounds the work of adding up a schedule.
	maxScheduleRetries = 64

	// tokenWait is how long a retry may wait for a token of the fleet. The fleet spends its burst at
	// the start of an outage, and the shared breaker takes up to about this long to open.
	tokenWait = 1500 * time.Millisecond

	unlimited = math.MaxInt32
)

// Settings are what a program has set. A zero field is unset.
type Settings struct {
	MaxAttempts int
	Backoff     backoff.Backoff
	Timeout     time.Duration // of an attempt
	KeepTrying  bool

	HasQueue       bool // the entry point has a wait queue, to which the fields below apply
	MaxWait, Await time.Duration
	MaxCalls       int
	OwnBudget      bool // a setting of the retry budget other than PerSecond
	OwnBreaker     bool // the breaker's OpenTimeout, or its rule for opening
	WatchOnly      bool
	ActivePassive  bool

	UntilClientDeadline bool // see Limits
}

// Basis is the setting that decides how long calls wait in an outage.
type Basis uint8

// The bases. The first two give calls the full wait, and the first three allow Limits.Queue.
const (
	ByDefault Basis = iota
	ByMaxWait
	BySchedule // the program has set how calls are retried or rejected, or has no queue
	ByAwait    // only an unreachable server is waited for
	TurnedOff  // by a negative setting, or by watch-only mode
)

// Basis returns what decides how long calls wait. attempts is the limit of retry.WithMaxAttempts,
// or 0.
func (s *Settings) Basis(attempts int) Basis {
	ownSchedule := s.MaxAttempts != 0 || s.Backoff.Base != 0 || s.Backoff.Max != 0 || s.OwnBudget || s.OwnBreaker
	switch {
	case s.MaxWait > 0:
		return ByMaxWait
	case s.Await > 0:
		return ByAwait
	case s.MaxWait < 0, s.Await < 0, s.WatchOnly && !s.ActivePassive:
		return TurnedOff
	case !s.HasQueue, attempts != 0, ownSchedule && !s.ActivePassive:
		return BySchedule
	}
	return ByDefault
}

// FullWait reports whether a call with the given Terms has the full wait; see Limits.Full.
func (s *Settings) FullWait(t *attempts.Terms) bool {
	return s.Basis(t.Attempts) <= ByMaxWait && !t.Impatient()
}

// WaitsByDefault reports whether calls have the full wait, and the program has set no limit on waiting.
// A single call can still give that up; see Terms.ForgoesWait.
func (s *Settings) WaitsByDefault() bool { return s.Basis(0) == ByDefault && s.MaxCalls == 0 }

// Limits are the numbers that apply to one call. The defaults have been filled in.
type Limits struct {
	Sends    int // requests that may reach a server
	Attempts int // attempts with the usual backoff
	Backoff  backoff.Backoff
	Timeout  time.Duration // of an attempt; 0 if there is none

	// Wait is how long the call may wait for the service, and HangWait how much longer while attempts
	// time out. It does so in the queue if Queue is set, and otherwise by itself.
	Wait, HangWait time.Duration
	Queue          bool
	// Full says that the wait is not derived from the call's retry schedule. The queue then comes
	// before the usual retries in an outage, and its probes do not count as Attempts.
	Full bool
	// OutwaitsHang says that a call which the cluster keeps from a hanging endpoint waits beyond its
	// schedule, because no timeout would have ended its attempt there.
	OutwaitsHang bool

	MaxOutage time.Duration // the age of an outage from which the queue fails calls
	SlotWait  time.Duration // for a slot at a busy endpoint: as long as its attempts could have taken
	TokenWait time.Duration // for a token that the fleet has denied
	Await     time.Duration // for an unreachable server, also in a long outage
	Untimed   time.Duration // for a slow server, if the call has no timeout at all

	TryingSince time.Duration // see waitqueue.Request

	// UntilClientDeadline lets a call that has met an outage use all the time that the client of an
	// incoming request has allowed; see clientWaitEnd.
	UntilClientDeadline bool

	KeepTrying   bool
	WaitForReady bool // it waits for an open local breaker until its context ends
	Pauses       bool // it obeys a Retry-After even if no retry follows
	Pays         bool // attempts from the queue cost a token
	Unbounded    bool // the default of MaxCalls does not apply to Await
	Unrepeatable bool // the call itself rules out a second attempt, whatever the Settings
	LongPoll     bool
	Class        int // its priority class; see waitqueue.Request
}

// Resolve sets l to the limits of a call with the given Terms. b is its retry budget, or nil. Each
// early return leaves the waits below it at zero, which turns them off.
func (l *Limits) Resolve(s *Settings, t *attempts.Terms, b *budget.Budget) {
	own, basis := t.MaxAttempts(s.MaxAttempts), s.Basis(t.Attempts)
	*l = Limits{}
	l.Sends = max(cmp.Or(own, unlimited), 1)
	l.Attempts = budget.MaxAttempts(own, b)
	l.Backoff = s.Backoff
	l.Timeout = min(t.AttemptTimeout(s.Timeout), Forever/2)
	l.WaitForReady = t.WaitForReady
	l.UntilClientDeadline = s.UntilClientDeadline
	l.Unbounded = s.MaxCalls == 0
	l.Unrepeatable = !t.MayRepeat() || t.MaxAttempts(2) == 1
	l.LongPoll = t.LongPoll
	l.Class = int(t.Priority.Class)
	l.Pays = s.OwnBudget
	if b != nil && b.PerSecond() > 0 { // another group may have configured the budget
		l.Pays = true
	}
	if t.FailFast {
		return
	}
	l.KeepTrying = s.KeepTrying
	l.Await = min(s.Await, Forever)
	l.Wait = l.schedule()
	l.Pauses = !t.Sheddable() && s.Await >= 0
	if !l.Pauses || s.MaxWait < 0 {
		return
	}
	maxWait := min(cmp.Or(s.MaxWait, DefaultMaxWait), Forever)
	l.Queue = s.HasQueue && basis <= BySchedule
	l.MaxOutage = min(cmp.Or(s.MaxWait, waitqueue.DefaultMaxOutage), Forever)
	if l.Timeout <= 0 {
		l.Untimed = maxWait
	}
	ownWaitLimits := s.Backoff.Base != 0 || s.MaxCalls != 0 || maxWait < waitqueue.DefaultMaxOutage
	if basis <= BySchedule && !ownWaitLimits {
		l.TokenWait = min(tokenWait, cmp.Or(s.Backoff.Max, tokenWait))
	}
	if l.Queue && basis != ByMaxWait {
		l.SlotWait = l.longestAttempts()
	}
	if l.Queue && basis == BySchedule && l.Timeout <= 0 {
		l.OutwaitsHang = !s.OwnBreaker // The attempts would have opened that breaker.
	}
	if basis <= ByMaxWait {
		l.Wait, l.Full = maxWait, true
	} else if basis == BySchedule && l.Attempts > 1 && s.Backoff.Base >= 0 {
		timeout := min(cmp.Or(l.Timeout, coord.DefaultAttemptTimeout), DefaultMaxWait)
		l.HangWait = min(time.Duration(min(l.Attempts, maxScheduleRetries))*timeout, DefaultMaxWait-l.Wait)
	}
}

// longestAttempts returns how long all attempts of the call could take, with their delays.
func (l *Limits) longestAttempts() time.Duration {
	if l.Timeout <= 0 {
		return Forever / 2
	}
	return l.Wait + time.Duration(min(l.Attempts, maxScheduleRetries))*min(l.Timeout, Forever/maxScheduleRetries)
}

// schedule returns the sum of the call's longest backoff delays, or 0 if that is below minSchedule.
func (l *Limits) schedule() time.Duration {
	sum := l.Backoff.Total(min(l.Attempts, maxScheduleRetries)-1, DefaultMaxWait)
	if sum < minSchedule {
		return 0
	}
	return sum
}
