package quotasim

import (
	"math"
	"math/rand/v2"
	"time"
)

// meter is one rate limit of a provider.
type meter interface {
	left(now time.Duration) float64
	use(now time.Duration, cost float64)
	free(now time.Duration, cost float64) time.Duration // time until cost fits into the limit
	headers() (limit float64, per, reset time.Duration, fills bool)
}

type tokenBucket struct {
	rate, size, used float64
	at               time.Duration
}

func (b *tokenBucket) left(now time.Duration) float64 {
	b.used = max(b.used-(now-b.at).Seconds()*b.rate, 0)
	b.at = now
	return b.size - b.used
}
func (b *tokenBucket) use(_ time.Duration, cost float64) { b.used += cost }
func (b *tokenBucket) free(now time.Duration, cost float64) time.Duration {
	return secs((min(cost, b.size) - b.left(now)) / b.rate)
}
func (b *tokenBucket) headers() (float64, time.Duration, time.Duration, bool) {
	return b.size, 0, secs(b.used / b.rate), true
}

type fixedWindow struct {
	count float64
	per   time.Duration
	used  float64
	begin time.Duration
	now   time.Duration
}

func (w *fixedWindow) left(now time.Duration) float64 {
	if b := now.Truncate(w.per); b != w.begin {
		w.begin, w.used = b, 0
	}
	w.now = now
	return w.count - w.used
}
func (w *fixedWindow) use(_ time.Duration, cost float64) { w.used += cost }
func (w *fixedWindow) free(now time.Duration, cost float64) time.Duration {
	if w.left(now) >= min(cost, w.count) {
		return 0
	}
	return w.begin + w.per - w.now
}
func (w *fixedWindow) headers() (float64, time.Duration, time.Duration, bool) {
	return w.count, 0, w.begin + w.per - w.now, false
}

// slidingWindow is a sliding-window limit with 60 buckets.
type slidingWindow struct {
	count float64
	per   time.Duration
	parts [60]float64
	last  int64
	now   time.Duration
}

func (s *slidingWindow) left(now time.Duration) float64 {
	s.now = now
	part := int64(now / (s.per / 60))
	for ; s.last < part; s.last++ {
		s.parts[(s.last+1)%60] = 0
	}
	sum := 0.
	for _, p := range s.parts {
		sum += p
	}
	return s.count - sum
}
func (s *slidingWindow) use(_ time.Duration, cost float64) { s.parts[s.last%60] += cost }
func (s *slidingWindow) free(now time.Duration, cost float64) time.Duration {
	lacks := min(cost, s.count) - s.left(now)
	for i := int64(1); i <= 60; i++ {
		if lacks <= 0 {
			return time.Duration(i-1) * s.per / 60
		}
		lacks -= s.parts[(s.last+i)%60]
	}
	return s.per
}
func (s *slidingWindow) headers() (float64, time.Duration, time.Duration, bool) {
	return s.count, 0, s.per / 60, false
}

func secs(s float64) time.Duration { return time.Duration(max(s, 0) * 1e9) }

// providerServer admits or refuses calls, and produces the rate-limit headers of its responses.
type providerServer struct {
	meters      []meter
	headers     string // "": none; ra, full, minute, stale, other, partial
	block       time.Duration
	until       time.Duration // end of the current block
	chance      float64       // probability of a refusal that is unrelated to the limit
	after       time.Duration // its Retry-After
	noCredit    [2]time.Duration
	r           *rand.Rand
	n           int
	old         status
	oldAt       time.Duration
	maxInFlight int // concurrency limit; 0 means none
	inFlight    int
	minute      fixedWindow // what the headers report if a per-minute limit is enforced per second
}

// wouldAccept reports whether a call would be accepted.
func (v *providerServer) wouldAccept(now time.Duration, cost float64) bool {
	for _, m := range v.meters {
		if m.free(now, cost) > 0 {
			return false
		}
	}
	return (v.maxInFlight == 0 || v.inFlight < v.maxInFlight) && now >= v.until && !(now >= v.noCredit[0] && now < v.noCredit[1])
}

func (v *providerServer) take(now time.Duration, cost float64) (s status) {
	v.n++
	if v.maxInFlight > 0 {
		if v.inFlight == v.maxInFlight {
			return status{refused: true}
		}
		v.inFlight++
		return status{}
	}
	var wait time.Duration
	at := 0
	for i, m := range v.meters {
		if d := m.free(now, cost); d > wait {
			wait, at = d, i
		}
	}
	chance := v.chance > 0 && v.r.Float64() < v.chance
	noCredit := now >= v.noCredit[0] && now < v.noCredit[1]
	switch {
	case noCredit:
		return status{refused: true}
	case now < v.until, v.block > 0 && wait > 0:
		v.until = now + v.block
		s.refused = true
	case chance:
		return status{refused: true, retryAfter: v.after}
	case wait > 0:
		s.refused = true
		if v.headers != "" && v.headers != "none" {
			s.retryAfter = time.Duration(math.Ceil(wait.Seconds())) * time.Second
		}
	default:
		for _, m := range v.meters {
			m.use(now, cost)
		}
	}
	m := v.meters[at]
	full := status{refused: s.refused, retryAfter: s.retryAfter, hasLeft: true, left: math.Floor(max(m.left(now), 0))}
	full.limit, full.per, full.reset, full.fills = m.headers()
	if !full.fills {
		full.reset = time.Duration(math.Ceil(full.reset.Seconds())) * time.Second
	}
	switch v.headers {
	case "full":
		return full
	case "minute": // reports the per-minute limit, although it is enforced per second
		v.minute.left(now)
		if !s.refused {
			v.minute.use(now, cost)
		}
		s.hasLeft, s.limit, s.left = true, v.minute.count, max(v.minute.left(now), 0)
		_, _, s.reset, _ = v.minute.headers()
		return s
	case "partial":
		s.hasLeft, s.left = true, full.left
		return s
	case "stale": // from a cache, for up to 40 s
		if now-v.oldAt > 40*time.Second {
			v.old, v.oldAt = full, now
		}
		o := v.old
		o.refused, o.retryAfter = s.refused, s.retryAfter
		return o
	case "other": // every tenth response describes another resource, which is exhausted
		if v.n%10 == 0 {
			return status{refused: s.refused, retryAfter: s.retryAfter, hasLeft: true, limit: 30, reset: 50 * time.Second}
		}
		return full
	}
	return s
}
