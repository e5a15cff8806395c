package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/limiter"
)

// LimitError implements health.Breaker. It returns the error for an attempt that the concurrency
// limit refuses. surge says that the limit is throttling a traffic spike.
func (m *machine) LimitError(now time.Duration, surge, retry bool) error {
	b, c := (*Breaker)(m), syncutil.LoadOrInit(&m.refusals)
	cache := &c.limit
	if retry {
		cache = &c.limitRetry
	} else if surge {
		cache = &c.spike
	}
	was := cache.Load()
	err := b.reject(cache, nil, now, func() OpenError {
		w := b.shared.LimiterState(now)
		e := OpenError{
			Source: inspect.SourceLocal, Surge: surge, Retry: retry,
			AdmitRatio: max(w.AdmitRatio, .01), Evidence: b.limitEvidence(&w), causeHint: b.shared.CauseHint(now),
		}
		if !surge { // Other replicas have no spike, and ByVerdict must not say that they refuse the call too.
			e.Window = max(int(w.Limit), 1)
		}
		return e
	})
	if cache.Load() != was { // Look for a change to Dimmed once per new error, not per refusal.
		b.notify()
	}
	return err
}

// limitEvidence returns the evidence behind the concurrency limit. If no attempt has ended
// recently, it counts the attempts that timed out earlier or have been missed.
func (b *Breaker) limitEvidence(w *limiter.State) inspect.Evidence {
	v, n := b.shared.LocalEvidence(), uint64(w.Missed)
	if v.Outcomes == 0 {
		v.Outcomes = n
		v.Failures = n
		v.TimedOut = n
	}
	return v
}
