package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// ownPath reports whether only this member's network path to the endpoint is broken. That is the
// case if this breaker is not closed, although two aggregators have seen most attempts of other
// members succeed from before it opened until after.
func (b *Breaker) ownPath() bool {
	l := b.current.Load()
	if State(l.state.Load()) == Closed {
		return false
	}
	a := b.shared.Advice()
	if !a.Coordinated() {
		return false // Nothing is known about the other members.
	}
	if a.ReplacesBreaker() || l.era != a.Generation {
		return false // The cluster's advice has superseded the local state.
	}
	return a.HealthyAt(time.Duration(l.brokenAt.Load()))
}

// reportsOwnPath is ownPath for the diagnosis. The successes that an only caller's aggregators have seen
// are its own. They justify an early probe, but say nothing about its network path.
func (b *Breaker) reportsOwnPath() bool { return b.ownPath() && b.shared.Advice().ReflectsOthers() }

// logChange records a state change of the local state machine in the decision log.
func (b *Breaker) logChange(c change) {
	phi := 1.0
	if c.to == Open {
		phi = 0
	}
	b.log.Add(model.Decision{At: time.Now(), Endpoint: publicname.Of(b.config.Load().Service, b.endpoint), Source: inspect.SourceLocal, State: c.to.String(), AdmitRatio: phi, Retries: inspect.RetryAll, Evidence: c.evidence})
}

// Pushback returns how long all members pause their retries at the endpoint's request, or 0 if
// there is no pause. A pause is shared once two members have received such a request within 5 s.
// Responses that blame the caller (429) may concern the quota of one customer, so they count only
// if several arrive in a row and no attempt succeeds for 2 s. First attempts do not wait, and the
// breaker refuses no call because of a pause.
//
// The Breaker recognises such a request by a method Pushback() time.Duration of the attempt's
// error, which errors made by retry.After have. A *retry.Error, which ends a whole call, asks for
// no pause.
func (b *Breaker) Pushback() time.Duration {
	if a := b.shared.Advice(); a.PushbackUntil != 0 { // else there is no need to read the clock
		return a.Pushback(clock.Now())
	}
	return 0
}
