package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// overrunSteps is the number of steps into which an attempt's allowed time is divided. An attempt
// has overrun one step after that time, so that attempts which end at their own timeout never do.
const overrunSteps = 4

// overrunCounter counts the in-flight attempts that have waited for a response clearly longer than
// expected. An attempt without a timeout gives no evidence until it ends, and by then many more may
// have been sent to an unresponsive endpoint. To avoid a timer for each attempt, the counter keeps
// snapshots of the number of attempts sent. In-flight attempts in excess of those sent since an old
// enough snapshot must have overrun.
type overrunCounter struct {
	allowed time.Duration // how long an attempt may take
	sent    [overrunSteps + 2]struct {
		n  uint64 // attempts sent so far
		at time.Duration
	} // newest first

	lastLatency time.Duration // Totals.OKLatency at the last call of record
	wraps       int           // how often that sum has wrapped around; see model.LatencyWrap
}

// record takes a snapshot of the number of attempts sent, and updates the allowed time. That time
// is the attempt's timeout, or 0.5 s if it has none, and at least ten times the mean latency of
// successes. Until the first success the latency is unknown, so an attempt without a timeout is
// allowed half of the caller timeout.
func (l *overrunCounter) record(now time.Duration, s *model.Sample, untimed bool) {
	l.allowed = max(s.Timeout, coord.DefaultAttemptTimeout/4)
	if untimed {
		l.allowed = coord.DefaultAttemptTimeout / 2
	}
	if s.Totals.OKLatency < l.lastLatency {
		l.wraps++
	}
	l.lastLatency = s.Totals.OKLatency
	if s.Totals.OK > 0 {
		l.allowed = max(l.allowed, 10*l.meanLatency(&s.Totals))
	} else if untimed {
		l.allowed = max(l.allowed, s.Timeout/2)
	}
	l.allowed += procpause.OwnLatency(now)
	// since can be negative at first, when the snapshot has no real time yet.
	if since := now - l.sent[0].at; since >= l.allowed/overrunSteps || since < 0 {
		copy(l.sent[1:], l.sent[:])
		l.sent[0].n = s.Flow.Sent
		l.sent[0].at = now
	}
}

// meanLatency returns the mean latency of all successes, of which there must be at least one.
func (l *overrunCounter) meanLatency(t *model.Totals) time.Duration {
	successes := time.Duration(t.OK)
	perWrap := model.LatencyWrap * time.Microsecond / successes
	return t.OKLatency/successes + time.Duration(l.wraps)*perWrap
}

// count returns the number of overrun attempts. waiting is the number now in flight.
func (l *overrunCounter) count(now time.Duration, sent, waiting uint64) uint64 {
	for _, then := range l.sent {
		if now-then.at >= l.allowed+l.allowed/overrunSteps && then.n > 0 {
			since := sent - min(then.n, sent)
			return waiting - min(since, waiting)
		}
	}
	return 0
}
