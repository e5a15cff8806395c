package client

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// faster is how much faster than the limit says calls may go if headers tell that more is left than was reckoned.
const faster = 20

// headers is what headers have said.
type headers struct {
	limit, left float64
	whole       bool          // the limit is not just what is left
	longest     time.Duration // until the end of a window
	at          time.Duration // when they told the limit that counts
	ends        time.Duration // of the window
	used        float64       // by this member since then, as answers tell
	doubt       time.Duration // until when they are not believed
}

// learn takes the limit from headers. A bucket grows by what it lacks until it is full, and what is left of a window may be spent until
// it ends. Of several limits the highest one counts, since refusals tell if that is too high. Headers of which less is left only by
// chance when calls are accepted are about something else, or old.
func (m *Member) learn(now time.Duration, cost float64, s *limits.Status) {
	t, reset := &m.headers, s.Reset.Seconds()
	var rate float64
	switch {
	case now < t.doubt:
		return
	case s.Per > 0:
		rate = s.Limit / s.Per.Seconds()
	case !s.HasLeft || reset <= 0:
		return
	case !s.Fills:
		rate = max(s.Left/reset, m.unit()) // one call a second finds out whether really nothing is left
	case s.Left >= s.Limit, reset <= rounding(s):
		return
	default:
		rate = s.Limit / period((s.Limit-s.Left)/s.Limit, reset-rounding(s)).Seconds()
	}
	if t.limit != s.Limit {
		if rate < m.rate && now-t.at < time.Minute {
			return
		}
		t.ends, t.longest, t.whole = 0, 0, false
	}
	t.whole = t.whole || s.Left < s.Limit
	t.limit, t.at = s.Limit, now
	if !s.Fills && s.HasLeft && !s.Refused { // a refused call takes nothing of what is left
		if end := now + s.Reset; end-t.ends > 2*time.Second || end-t.ends < -2*time.Second || s.Left > t.left {
			t.ends, t.left, t.used = end, s.Left, 0
		} else if t.used += cost; t.used > 20*m.unit() && t.left-s.Left < t.used/4 {
			t.doubt = now + 10*time.Minute
			m.adopt(now, limits.Limit{}, 0)
			return
		}
	}
	per := s.Per
	switch {
	case per > 0:
	case s.Fills:
		per = period(1, s.Limit/rate)
	default: // near its end a window looks short
		t.longest = max(t.longest, s.Reset)
		per = window(t.longest)
	}
	if l := (limits.Limit{Count: s.Limit, Per: per}); l != m.limit {
		m.adopt(now, l, limits.Rate(l))
	}
}

// window returns the usual length of a window that lasts for so long yet.
func window(left time.Duration) time.Duration {
	for _, d := range [...]time.Duration{time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 24 * time.Hour, 31 * 24 * time.Hour} {
		if left <= d+d/20 {
			return d
		}
	}
	return left
}

// rounding is how much longer a reset may seem than it is: many are whole seconds.
func rounding(s *limits.Status) float64 {
	if s.Reset%time.Second == 0 {
		return 1
	}
	return .001
}

// period returns which of the usual lengths fits best, if a part of a limit comes back in so many seconds.
func period(part, seconds float64) time.Duration {
	best := time.Second
	for _, p := range [...]time.Duration{time.Minute, time.Hour, 24 * time.Hour} {
		if seconds > part*math.Sqrt(p.Seconds()*best.Seconds()) {
			best = p
		}
	}
	return best
}

// hurry takes in that more is left than was reckoned. Whoever spends it evenly until all is there again never uses up a window, whatever
// calls cost in truth. A bucket is spent faster, down to a fifth or a third of it. Refusals tell if that is too fast, and end it for a minute.
func (m *Member) hurry(now time.Duration, s *limits.Status) {
	if s.Refused {
		m.spare, m.spareAt = 0, now+time.Minute
	}
	if d := quota.Since(now, m.spareAt); d >= 0 {
		spare := 0.
		if s.HasLeft && s.Reset > 0 && now >= m.headers.doubt && (m.learns || s.Limit == m.limit.Count) {
			if spare = s.Left / (s.Reset + m.limit.Per/10).Seconds(); s.Fills { // what a bucket holds may go at once
				spare = 12 * max(s.Left-s.Limit/10, 0) / s.Reset.Seconds()
			}
			spare = min(spare, faster*m.rate)
		}
		m.spare, m.spareAt = min(m.spare+(spare-m.spare)*(1-quota.Fade(d, 2)), spare), now
	}
	m.obey(now)
}

// known is how much the limit allows, a second and at once, as far as this member knows.
func (m *Member) known() (rate, burst float64) {
	rate = max(m.rate, min(m.spare, faster*m.rate))
	return rate, m.burst * rate / max(m.rate, 1e-9)
}

// obey tells the law what is known.
func (m *Member) obey(now time.Duration) {
	rate, burst := m.known()
	m.law.Limit, m.looked = rate, now-quota.LongAgo
	if !windows(m.limit) {
		burst = 0
	}
	m.law.Window.Set(burst, rate)
}
