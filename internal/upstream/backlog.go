package upstream

import (
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	// releaseBurst is the size of a releaseBucket, in addition to the tokens of one tick.
	releaseBurst = 2
	// urgentOverdraft is how many tokens calls that are about to expire may borrow, unless the endpoint
	// is overloaded. The most urgent calls of the fleet then go first, at whichever member they wait.
	urgentOverdraft = 2
	// releaseIdle is the time without a waiting call after which a releaseBucket starts anew.
	releaseIdle = 2 * time.Second
)

// releaseBucket is the token bucket that enforces this member's share of the rate at which the fleet
// releases its waiting calls. It fills with time, so a call gains nothing by asking more often.
type releaseBucket struct {
	mu     sync.Mutex
	tokens float64
	filled time.Duration // when a call last asked
}

// AdmitWaiting decides whether a call that has waited may be sent under advice that paces the backlog.
// spread must be random, and urgent says that the call's wait is about to end.
func (e *Endpoint) AdmitWaiting(now time.Duration, a *model.Advice, spread uint32, urgent bool) bool {
	if e == nil {
		return true
	}
	waiting := e.service.backlog() + 1 // the call has left its queue
	rate := float64(a.ReleaseRate) * float64(waiting)

	b := &e.tally().releases
	b.mu.Lock()
	defer b.mu.Unlock()
	if now-b.filled > releaseIdle {
		b.tokens = float64(spread) / (1 << 32) // the random start keeps the members out of step
		b.filled = now - probeTick
	}
	elapsed := max(now-b.filled, 0)
	// This keeps a member reporting that has only waiting calls.
	e.tally().gate.demand.Add(uint64(min(elapsed, probeTick)))
	b.filled += elapsed
	b.tokens = min(b.tokens+rate*elapsed.Seconds(), releaseBurst+rate*probeTick.Seconds())
	needed := 1.0
	if urgent && a.AdmitRatio == model.AdmitAll {
		needed -= urgentOverdraft
	}
	if b.tokens < needed {
		return false
	}
	b.tokens--
	return true
}

// YieldAdmission gives the waiting calls the admission of a call that is not sent. chance is the
// probability that the advice has admitted that call, or would have.
func (e *Endpoint) YieldAdmission(a *model.Advice, chance model.Ratio) {
	if e == nil || !a.PacesBacklog() {
		return
	}
	b := &e.tally().releases
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens += chance.Float()
}
