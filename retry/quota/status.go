package quota

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/ratelimit"
	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// Status is the rate limit information in a provider's response.
type Status struct {
	Refused    bool          // the call was rejected because the quota is exhausted
	RetryAfter time.Duration // how long the provider asks clients to wait
	Took       time.Duration // the latency of the response; 0 if unknown

	HasLeft bool          // Left is set
	Left    float64       // the remaining part of Limit
	Limit   float64       // the size of the window or token bucket; 0 if unknown
	Reset   time.Duration // the time until all of Limit is available again; 0 if unknown
	Fills   bool          // the quota refills continuously; if false, it may be a window
	Per     time.Duration // the length of the window; 0 if unknown
}

// Heard records the provider's rate limit status. A failover.Group and a quotahttp.Transport do
// that for each response, so only other callers need it.
func (l *Limiter) Heard(s Status) { l.shared.Heard(clock.Now(), limits.Status(s)) }

// readStatus parses a response's headers for this quota. It returns false for a rejection that
// concerns another resource.
func (l *Limiter) readStatus(header map[string][]string, refused bool, now time.Time) (limits.Status, bool) {
	s := limits.Status{Refused: refused}
	if len(header) == 0 {
		return s, true
	}
	limit := l.shared.Limit()
	parsed, known := ratelimit.Read(header, ratelimit.Wanted{Unit: l.config.Unit, Count: limit.Count, Window: limit.Per}, now)
	if known {
		s.HasLeft = parsed.Left >= 0
		s.Left = max(parsed.Left, 0)
		s.Limit = parsed.Count
		s.Per = parsed.Window
		s.Reset = max(parsed.Reset, 0)
		s.Fills = parsed.Fills
	}
	other, sure := l.isOther(resource{ratelimit.Resource(header), parsed.Count}, limit.Count)
	if !refused {
		return s, true
	}
	if other && usedUp(&s, 1) { // while that is uncertain, the rejection counts but its wait does not
		s.Reset = 0
		return s, !sure
	}
	if d, ok := retryafter.Read(header, now); ok {
		s.RetryAfter = d
	}
	return s, true
}

// resource is one of several limits that a provider distinguishes by name, such as GitHub's limit
// for searches.
type resource struct {
	name  string
	count float64
}

// isOther reports whether a response concerns a different resource than the quota, whose configured
// limit is stated, or 0. The quota's resource is the one with that limit, or else the one with the
// highest limit; among equal ones it is GitHub's "core". sure means that a response for that
// resource has been seen.
func (l *Limiter) isOther(r resource, stated float64) (other, sure bool) {
	own := l.resource.Load()
	switch {
	case r.name == "" || r.count == 0, own != nil && own.name == r.name:
		return false, true
	case own == nil && r.count < stated && r.name != "core":
		return true, false
	case own == nil, r.count == own.count && r.name == "core", own.count != stated && (r.count == stated || r.count > own.count):
		l.resource.Store(&resource{r.name, r.count})
		return false, true
	}
	return true, true
}

// usedUp reports whether the provider's headers show that this quota caused a rejection.
func usedUp(s *limits.Status, cost float64) bool { return s.HasLeft && s.Left < max(cost, 1) }
