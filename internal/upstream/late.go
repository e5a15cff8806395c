package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// lateParts is how many parts the time has that an attempt may take. It is late after one more, so that attempts which
// end at their own timeout are never late.
const lateParts = 4

// late counts the attempts under way that have had no answer for clearly longer than they should take. An
// attempt without a timeout says nothing until it ends, and by then many more may have been sent to an endpoint
// that hangs. To find such attempts without a timer for each, it remembers how many had been sent by then; if
// fewer than that have ended since, the others are late.
type late struct {
	may  time.Duration // what an attempt may take
	sent [lateParts + 2]struct {
		n  uint64 // attempts sent so far
		at time.Duration
	} // the last one first
}

// note notes how many attempts have been sent. An attempt may take as long as its timeout, or half a second if it has
// none, and ten times as long as successes take on average. Before the first one nobody knows that, so it may take half of the
// time that callers wait.
func (l *late) note(now time.Duration, s *model.Sample, untimed bool) {
	l.may = max(s.Timeout, coord.DefaultAttemptTimeout/4)
	if untimed {
		l.may = coord.DefaultAttemptTimeout / 2
	}
	if t := &s.Totals; t.OK > 0 {
		l.may = max(l.may, 10*(t.OKLatency/time.Duration(t.OK)))
	} else if untimed {
		l.may = max(l.may, s.Timeout/2)
	}
	if since := now - l.sent[0].at; since >= l.may/lateParts || since < 0 { // at first the time says nothing
		copy(l.sent[1:], l.sent[:])
		l.sent[0].n, l.sent[0].at = s.Flow.Sent, now
	}
}

// count returns how many attempts are late. waiting are under way now.
func (l *late) count(now time.Duration, sent, waiting uint64) uint64 {
	for _, then := range l.sent {
		if now-then.at >= l.may+l.may/lateParts && then.n > 0 {
			since := sent - min(then.n, sent)
			return waiting - min(since, waiting)
		}
	}
	return 0
}
