package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/coord"
)

// notePushback tells the cluster that an endpoint has asked for a pause in retries.
// An outcome that does not count as a failure, such as a refusal of too
// many requests, is about the caller and may concern nobody else.
func (b *Breaker) notePushback(err error, o coord.Outcome) {
	if err == nil || b.shared == nil {
		return
	}
	switch wait, ok := attempts.Pushback(err); {
	case !ok:
	case o == coord.Neutral:
		b.shared.OverQuota(clock.Now(), wait)
	default:
		b.shared.PushedBack(clock.Now(), wait)
	}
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
