package client

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// pause is what a member knows about a vendor that refuses everything. A refusal concerns its own call, at first. If the next ones are
// refused too, more than chance explains, it concerns all, until a call is accepted that was sent later. Where the vendor does not say how long
// that will last, one call tries now and then: see quota.Window.Next.
type pause struct {
	first time.Duration // when the first of these calls was sent
	row   float64       // how many were refused in a row
	sent  float64       // how many calls have gone since
	needs float64       // how many say that all would be refused
	sure  bool          // they have
	tried bool          // a call tries
	from  time.Duration // when the pause began
	until time.Duration
	took  time.Duration // until the last refusal came
	good  float64       // how many were accepted before that
	usual float64       // part of the calls that are refused anyway
	opens bool          // the vendor accepts calls again, and the others do not know yet
	asked bool          // the vendor has said how long to wait
}

// A vendor may count what its account uses by the month, and then refuse calls for weeks. None counts for longer. A wait that is longer
// than the time of the limit may be for a second limit, or a mistake: a date in 2099, or a number in another unit. Then one call tries after
// some minutes, and the vendor can say it anew.
const (
	longestWait = 31 * 24 * time.Hour
	unclearWait = 5 * time.Minute

	soon = 100 * time.Millisecond
)

const (
	recalls  = 256  // calls that tell how many are refused anyway
	byChance = 1e-5 // how often these may make a row that is taken for a pause
)

// refused takes in that a call was refused. after is how long the vendor wants no calls, if it says so; else w knows when to try. per is the time
// of the limit, if that is known.
func (s *pause) refused(now, sent, after, per time.Duration, w *quota.Window) {
	if s.row == 0 {
		s.first, s.sent = sent, 1
		s.needs = max(math.Ceil(math.Log(byChance)/math.Log(min(s.usual, .5))), 2)
		if s.good < 5 { // nothing speaks against it
			s.needs = 1
		}
	}
	next := w.Next(now, s.first)
	if now-s.first < per && per <= quota.Epoch { // so short a window is over any moment
		next = soon
	}
	s.row, s.took = s.row+1, now-sent
	if s.row < s.needs || 2*s.row < s.sent {
		s.usual += (1 - s.usual) / recalls
	} else if !s.sure || sent >= s.from { // else it was under way when the pause began
		s.sure, s.tried = true, false
		if s.asked = after > 0; !s.asked {
			after = next
		}
	}
	if after > 0 {
		s.from, s.until = now, max(s.until, now+after)
	}
}

// accepted takes in that a call was accepted, and reports whether that ends a time in which none was.
func (s *pause) accepted(now, sent time.Duration) (opens bool) {
	s.usual -= s.usual / recalls
	s.good++
	if s.row > 0 && sent >= s.first {
		opens = s.sure || s.tried
		s.opens = s.opens || opens
		if (s.sure || s.tried) && now-s.first > quota.Epoch {
			s.good = 1
		}
		s.open(now)
	}
	return opens
}

func (s *pause) open(now time.Duration) {
	s.row, s.sure, s.tried, s.until = 0, false, false, min(s.until, now)
}

// closed returns for how long no call may go.
func (s *pause) closed(now time.Duration) time.Duration {
	if !s.sure {
		return 0
	}
	return max(s.until-now, 0)
}

// reported is what the stewards hear: a member that has yet to find out whether the vendor accepts calls again still pauses.
func (s *pause) reported(now time.Duration) time.Duration {
	if s.sure && now-s.first > 3*quota.Epoch {
		return max(s.until-now, quota.Late)
	}
	return s.closed(now)
}

// goes notes that a call goes. After a pause the first one tries, and the others wait a moment for its answer.
func (s *pause) goes(now time.Duration) {
	s.sent++
	if s.sure && s.tried {
		s.sure = false
	} else if s.sure {
		s.tried, s.until = true, now+min(max(2*s.took, soon), quota.LeastWait)
	}
}

// Heard takes in what the vendor said with the answer to a call that was expected to cost so much. It reports whether the call counts as
// refused. Such a call must not be settled: what it was expected to cost is in both Used and Refused.
func (m *Member) Heard(now time.Duration, cost float64, s limits.Status) (refused bool) {
	if per := min(max(m.limit.Per, s.Per), longestWait); s.RetryAfter > max(per+per/20, unclearWait) {
		s.RetryAfter = unclearWait
	}
	if s.Reset > longestWait {
		s.Reset = 0
	}
	if !m.limit.Held() && s.Limit > 0 && !math.IsNaN(s.Left+s.Limit) {
		if m.learns {
			m.learn(now, cost, &s)
		}
		m.hurry(now, &s)
	}
	if !s.Refused {
		if m.pause.accepted(now, now-s.Took) {
			m.law.Window.Opens(now)
		}
		return false
	}
	m.sums.Refused += cost
	m.law.Window.Accepted(now, -cost)
	m.pause.refused(now, now-s.Took, s.RetryAfter, m.limit.Per, &m.law.Window)
	m.bucket.tokens = max(m.bucket.tokens, 0) // it leaves no debt
	if m.pause.sure {
		last := now
		if m.pause.asked {
			last = max(now, m.pause.until-quota.Epoch)
		}
		m.bucket.fill(now)
		if last-m.pause.first > 3*quota.Epoch && m.law.Pause(now, m.pause.first) && m.alone() && m.rate == 0 { // shorter ones are those of a bucket that is empty
			m.bucket.size = m.most()
			m.bucket.tokens = m.bucket.size // for the next window
		} else if !m.pause.asked && m.law.Window.Allows() == 0 {
			m.bucket.tokens = 0 // a burst after the pause would bring about the next one
		}
	}
	if m.alone() {
		m.count(now)
	}
	return true
}
