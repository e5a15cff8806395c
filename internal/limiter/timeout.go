package limiter

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

const (
	guess      = 10 * time.Second       // how long callers wait who do not say: with less, answers that take long by nature seem late
	guessTimes = 4                      // times the usual answer that they wait at least
	guessFirst = 30 * time.Second       // how long they wait before anything has been answered
	briefly    = 100 * time.Millisecond // who waits for less says nothing about others

	lull    = 10 // times the usual time between two answers, without any: that is chance once in 20,000 answers
	gaps    = 16 // answers over which that time is taken
	means   = 8  // answers over which it is taken how long they take at present
	vain    = 10 // times the usual answer after which a failure is as good as no answer, such as a proxy's 504
	passing = 5  // times as quick as usual: such an answer may have passed by the queue, as one from a cache does
	passed  = 4  // of them in a row that show that others do not wait in one either
)

// waits finds out how long callers wait, where that is not what their timeouts say. Many have none. Users close a page, and
// timeouts stand where nobody here can see them: in the function that makes the call, or in a proxy. A window that went by what
// is said would take these calls for refusals, and never close.
type waits struct {
	usual quantile.Median // how long answers take when all is well
	mean  time.Duration   // how long the last few have taken

	answered, gap time.Duration // when the last answer came, and how often one does
	most, mostAt  time.Duration // the longest answer lately, and when it came
	quick         int           // answers in a row that were much quicker than usual
	row           int           // calls that were given up since the last answer
	longest       time.Duration // that one of them has waited
	after, shown  time.Duration // how long callers wait by that, and when they last showed it; 0: as long as they say
	cutOff        int           // calls that a proxy has cut off after that time, with no longer answer between them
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
	if p.after > 0 && p.cutOff != 1 && now-p.shown <= rests {
		return min(said, p.after)
	}
	return said
}

// CutOff takes in that a proxy has ended a call after so long, well before its caller would have. If that happens again, and no answer has
// taken longer, nobody waits for longer than that, whether or not other calls are answered.
func (w *Window) CutOff(now, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.waits
	if took < max(briefly, 2*p.usual.Value(), p.most) || now-w.load.since < surgeKnown { // the server may say the same of a service that it calls
		return
	}
	if now-p.shown > rests {
		p.after, p.cutOff = 0, 0
	}
	p.after, p.shown, p.cutOff = max(p.after, took), now, p.cutOff+1
}

// ceased reports whether answers have ceased for longer than chance explains.
func (p *waits) ceased(now time.Duration) bool { return now-p.answered >= lull*p.gap }

// answer takes in an answer, and reports whether it has come through the queue, as far as anybody can tell. Answers take own by
// themselves, and well says that none has been late or missing lately.
func (p *waits) answer(now, took, own time.Duration, well bool) bool {
	if took >= p.most || now-p.mostAt > 2*rests {
		p.most, p.mostAt = took, now
	}
	if passing*took < p.usual.Value() {
		if p.quick++; p.quick < passed {
			return !p.ceased(now)
		}
	} else {
		p.quick = 0
	}
	if p.mean += (took - p.mean) / means; well {
		p.usual.Add(took)
	}
	if took > p.after || took <= 2*own && p.cutOff == 0 {
		p.after, p.cutOff = 0, 0
	}
	if p.answered != 0 && p.row < unanswered {
		p.gap += (min(now-p.answered, idle) - p.gap) / gaps
	}
	p.answered, p.row, p.longest = now, 0, 0
	return true
}

// risen reports whether answers take clearly longer than usual, as they do in a queue, or longer than good on average. Where some are always late,
// a limit would refuse a burst of calls that the endpoint answers as quickly as any others.
func (p *waits) risen(good time.Duration) bool { return p.mean > min(p.usual.Value()*3/2, good) }

// exception reports whether the last answer says nothing about how long the others take by themselves, since it is far quicker. Where nine
// of ten take long, each tenth would make these seem late.
func (p *waits) exception(took, own time.Duration) bool {
	return 0 < p.quick && p.quick < passed && passing*took < own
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
	p.after, p.shown, p.cutOff = p.longest, now, 2*min(p.cutOff, 1)
	return true
}
