package quotasim

import (
	"math"
	"math/rand/v2"
	"time"
)

// meter is one limit of a vendor.
type meter interface {
	left(now time.Duration) float64
	use(now time.Duration, cost float64)
	free(now time.Duration, cost float64) time.Duration // until there is room
	told() (limit float64, per, reset time.Duration, fills bool)
}

type bucket struct {
	rate, size, used float64
	at               time.Duration
}

func (b *bucket) left(now time.Duration) float64 {
	b.used = max(b.used-(now-b.at).Seconds()*b.rate, 0)
	b.at = now
	return b.size - b.used
}
func (b *bucket) use(_ time.Duration, cost float64) { b.used += cost }
func (b *bucket) free(now time.Duration, cost float64) time.Duration {
	return secs((min(cost, b.size) - b.left(now)) / b.rate)
}
func (b *bucket) told() (float64, time.Duration, time.Duration, bool) {
	return b.size, 0, secs(b.used / b.rate), true
}

type window struct {
	count float64
	per   time.Duration
	used  float64
	begin time.Duration
	now   time.Duration
}

func (w *window) left(now time.Duration) float64 {
	if b := now.Truncate(w.per); b != w.begin {
		w.begin, w.used = b, 0
	}
	w.now = now
	return w.count - w.used
}
func (w *window) use(_ time.Duration, cost float64) { w.used += cost }
func (w *window) free(now time.Duration, cost float64) time.Duration {
	if w.left(now) >= min(cost, w.count) {
		return 0
	}
	return w.begin + w.per - w.now
}
func (w *window) told() (float64, time.Duration, time.Duration, bool) {
	return w.count, 0, w.begin + w.per - w.now, false
}

// sliding counts what was used in the last while, in 60 parts.
type sliding struct {
	count float64
	per   time.Duration
	parts [60]float64
	last  int64
	now   time.Duration
}

func (s *sliding) left(now time.Duration) float64 {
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
func (s *sliding) use(_ time.Duration, cost float64) { s.parts[s.last%60] += cost }
func (s *sliding) free(now time.Duration, cost float64) time.Duration {
	lacks := min(cost, s.count) - s.left(now)
	for i := int64(1); i <= 60; i++ {
		if lacks <= 0 {
			return time.Duration(i-1) * s.per / 60
		}
		lacks -= s.parts[(s.last+i)%60]
	}
	return s.per
}
func (s *sliding) told() (float64, time.Duration, time.Duration, bool) {
	return s.count, 0, s.per / 60, false
}

func secs(s float64) time.Duration { return time.Duration(max(s, 0) * 1e9) }

// vendor decides about calls, and says what it says about them.
type vendor struct {
	meters  []meter
	headers string // "": none; ra, full, minute, stale, other, partial
	block   time.Duration
	until   time.Duration // of the block
	chance  float64       // of a refusal that has nothing to do with the limit
	after   time.Duration // its Retry-After
	broke   [2]time.Duration
	r       *rand.Rand
	n       int
	old     status
	oldAt   time.Duration
	places  int // that many calls at the same time; 0: no limit
	under   int
	minute  window // what the headers tell, if the vendor holds a minute's limit by the second
}

// room reports whether a call would be accepted.
func (v *vendor) room(now time.Duration, cost float64) bool {
	for _, m := range v.meters {
		if m.free(now, cost) > 0 {
			return false
		}
	}
	return (v.places == 0 || v.under < v.places) && now >= v.until && !(now >= v.broke[0] && now < v.broke[1])
}

func (v *vendor) take(now time.Duration, cost float64) (s status) {
	v.n++
	if v.places > 0 {
		if v.under == v.places {
			return status{refused: true}
		}
		v.under++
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
	broke := now >= v.broke[0] && now < v.broke[1]
	switch {
	case broke:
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
	full.limit, full.per, full.reset, full.fills = m.told()
	if !full.fills {
		full.reset = time.Duration(math.Ceil(full.reset.Seconds())) * time.Second
	}
	switch v.headers {
	case "full":
		return full
	case "minute": // of a minute, while the vendor holds it by the second
		v.minute.left(now)
		if !s.refused {
			v.minute.use(now, cost)
		}
		s.hasLeft, s.limit, s.left = true, v.minute.count, max(v.minute.left(now), 0)
		_, _, s.reset, _ = v.minute.told()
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
	case "other": // every tenth answer is about another resource, which is used up
		if v.n%10 == 0 {
			return status{refused: s.refused, retryAfter: s.retryAfter, hasLeft: true, limit: 30, reset: 50 * time.Second}
		}
		return full
	}
	return s
}
