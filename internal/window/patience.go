package window

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quantile"
)

const (
	guess      = 10 * time.Second       // how long callers wait who do not say: with less, answers that take long by nature seem late
	guessTimes = 4                      // times the usual answer that they wait at least
	guessFirst = 30 * time.Second       // how long they wait before anything has been answered
	briefly    = 100 * time.Millisecond // who waits for less says nothing about others

	lull    = 10 // times the usual time between two answers, without any: that is chance once in 20,000 answers
	gaps    = 16 // answers over which that time is taken
	vain    = 10 // times the usual answer after which a failure is as good as no answer, such as a proxy's 504
	passing = 5  // times as quick as usual: such an answer may have passed by the queue, as one from a cache does
	passed  = 4  // of them in a row that show that others do not wait in one either
)

// waits finds out how long callers wait, where that is not what their timeouts say. Many have none. Users close a page, and
// timeouts stand where nobody here can see them: in the function that makes the call, or in a proxy. A window that went by what
// is said would take these calls for refusals, and never close.
type waits struct {
	usual quantile.Median // how long answers take when all is well

	answered, gap time.Duration // when the last answer came, and how often one does
	quick         int           // answers in a row that were much quicker than usual
	row           int           // calls that were given up since the last answer
	longest       time.Duration // that one of them has waited
	after, shown  time.Duration // how long callers wait by that, and when they last showed it; 0: as long as they say
}

// unsaid returns how long callers are taken to wait whose program does not say.
func (p *waits) unsaid(own time.Duration) time.Duration {
	if own == 0 {
		return guessFirst
	}
	return max(guess, guessTimes*max(p.usual.Value(), own))
}

// Patience returns how long callers are taken to wait, or 0 before the first call.
func (w *Window) Patience() time.Duration {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.patience
}

// limit returns how long a caller waits who is said to wait so long.
func (p *waits) limit(now, said time.Duration) time.Duration {
	if p.after > 0 && now-p.shown <= rests {
		return min(said, p.after)
	}
	return said
}

// ceased reports whether answers have ceased for longer than chance explains.
func (p *waits) ceased(now time.Duration) bool { return now-p.answered >= lull*p.gap }

// answer takes in an answer, and reports whether it has come through the queue, as far as anybody can tell. Answers take own by
// themselves, and well says that none has been late or missing lately.
func (p *waits) answer(now, took, own time.Duration, well bool) bool {
	if passing*took < p.usual.Value() {
		if p.quick++; p.quick < passed {
			return !p.ceased(now)
		}
	} else {
		p.quick = 0
	}
	if well {
		p.usual.Add(took)
	}
	if took > p.after || took <= 2*own {
		p.after = 0
	}
	if p.answered != 0 && p.row < unanswered {
		p.gap += (min(now-p.answered, idle) - p.gap) / gaps
	}
	p.answered, p.row, p.longest = now, 0, 0
	return true
}

// failure takes in a call without an answer, and reports whether it is one of a row that ended before good, and so did not seem late.
//
// Anybody can ask for what takes long, and go away. So that counts only if the answers of all others have ceased, too, and only until
// one comes as soon as ever.
func (p *waits) failure(now time.Duration, e *Ending, good time.Duration) bool {
	if usual := p.usual.Value(); e.Took < max(usual, briefly) || !e.GivenUp && (usual == 0 || e.Took < vain*usual) {
		return false
	}
	p.quick, p.row, p.longest = 0, p.row+1, max(p.longest, e.Took)
	if p.row < unanswered || !p.ceased(now) || p.longest > good {
		return false
	}
	p.after, p.shown = p.longest, now
	return true
}
