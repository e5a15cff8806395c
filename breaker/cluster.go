package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// InTrouble reports whether the cluster restricts calls to the endpoint, or an operator
// decides about them.
func (b *Breaker) InTrouble() bool { return b.shared.Advice().InForce() }

// OwnPath reports whether only this member's own path to the endpoint is broken. That is so
// if this breaker is not closed, while two stewards have seen most attempts of other
// members succeed from before it opened until after it.
func (b *Breaker) OwnPath() bool {
	l := b.life.Load()
	if State(l.state.Load()) == Closed {
		return false
	}
	a := b.shared.Advice()
	return a.Coordinated() && !a.Binds() && l.era == a.Era && a.WellSince(time.Duration(l.brokenAt.Load()))
}

// write records a state change of the local machine in the log.
func (b *Breaker) write(c change) {
	phi := 1.0
	if c.to == Open {
		phi = 0
	}
	b.log.Add(model.Decision{At: time.Now(), Endpoint: b.endpoint, Source: SourceLocal, State: c.to.String(), Phi: phi, Retries: RetryAll, Evidence: c.evidence})
}

// Pushback returns how long all members pause their retries to the endpoint because it has
// asked for that, or 0 if it has not. It takes two members that have been asked within 5 s.
// Answers that blame the caller (429) may be about the quota of one customer, so they count
// only if several come in a row and nothing succeeds for 2 s. First attempts do not wait,
// and the breaker refuses no call because of a pause.
func (b *Breaker) Pushback() time.Duration {
	if a := b.shared.Advice(); a.Until != 0 { // else there is no need to read the clock
		return a.Pushback(clock.Now())
	}
	return 0
}

// Failing returns about how many members have seen attempts at the endpoint fail in the
// last half second, or 0 if that is unknown.
func (b *Breaker) Failing() int { return b.shared.Advice().Failing }
