package window

import "time"

const (
	lull = 10. // times the usual time between two answers, without any: that is chance once in 20,000 answers
	gaps = 16  // answers over which that time is taken
)

// impatience finds out that callers wait for less time than their timeouts say, if they have any. Users close a page, and timeouts
// stand where nobody here can see them, as in the function that makes the call. A window that went by the timeouts would take
// these calls for refusals, and never close.
//
// Anybody can ask for what takes long, and go away. So it counts only if the answers of all others have ceased, too, and only until
// one comes as soon as ever.
type impatience struct {
	answered, gap time.Duration // when the last answer came, and how often one does
	row           int           // calls that were given up since then
	longest       time.Duration // that one of them has waited
	after         time.Duration // how long callers wait; 0: as long as they say
	shown         time.Duration // when they last showed it
}

// shows takes in how a call has ended, and reports whether it is one of a row that were given up early. Answers take own by themselves.
func (p *impatience) shows(now time.Duration, e *Ending, own time.Duration) bool {
	switch {
	case e.OK:
		if e.Took > p.after || e.Took <= 2*own {
			p.after = 0
		}
		if p.answered != 0 && p.row < unanswered {
			p.gap += (min(now-p.answered, idle) - p.gap) / gaps
		}
		p.answered, p.row, p.longest = now, 0, 0
	case e.GivenUp:
		p.row, p.longest = p.row+1, max(p.longest, e.Took)
		if p.row >= unanswered && now-p.answered >= lull*p.gap && p.longest <= e.Patience/2 {
			p.after, p.shown = p.longest, now
			return true
		}
	}
	return false
}

// limit returns how long a caller waits who says that it waits so long.
func (p *impatience) limit(now, says time.Duration) time.Duration {
	if p.after == 0 || now-p.shown > rests {
		return says
	}
	return min(says, p.after)
}
