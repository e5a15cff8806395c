package breaker

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/limiter"
)

// limitErrors caches the errors for calls that the concurrency limit refuses: one each for first
// attempts, traffic spikes and retries.
type limitErrors [3]atomic.Pointer[refusal]

func (m *machine) LimitError(now time.Duration, surge, retry bool) error {
	b, c := (*Breaker)(m), syncutil.LoadOrInit(&m.limitErrors)
	at := &c[0]
	if surge {
		at = &c[1]
	}
	if retry {
		at = &c[2]
	}
	if r := at.Load(); r != nil && now-r.made < refusalTTL {
		return &r.err
	}
	r := &refusal{made: now, err: *b.newLimitError(now)}
	if r.err.Surge, r.err.Retry = surge, retry; surge {
		r.err.Window = 0 // the limit is not the reason
	}
	at.Store(r)
	b.notify()
	return &r.err
}

// newLimitError returns the error for a call that the concurrency limit refuses.
func (b *Breaker) newLimitError(now time.Duration) *OpenError {
	w := b.shared.LimiterState(now)
	return &OpenError{
		Service: b.config.Load().Service, Endpoint: b.endpoint, Source: SourceLocal,
		Phi: max(w.AdmitRatio, .01), Window: max(int(w.Limit), 1), Evidence: b.limitEvidence(&w), causeHint: b.shared.CauseHint(now),
	}
}

// limitEvidence returns the evidence behind the concurrency limit. If no attempt has ended
// recently, it counts the attempts that timed out earlier or are overdue.
func (b *Breaker) limitEvidence(w *limiter.State) Evidence {
	v, n := b.shared.LocalEvidence(), uint64(w.Missed)
	if v.Outcomes == 0 {
		v.Outcomes, v.Failures, v.Silent = n, n, n
	}
	return v
}
