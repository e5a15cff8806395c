// Package aggregator is what the stewards of a service decide about one of its endpoints: which share of the calls should go
// there. (Three members are stewards of a service; the others apply what two of them agree on.) The package is pure.
// Reports, the decisions of the other stewards and the time go in; a decision comes out.
//
// # The law
//
// It is that of package window, for all members together: no more calls under way than the endpoint answers within half
// of the time that callers wait. A process that makes enough calls finds its own part of that by itself, sooner and
// better than anybody could tell it. One that calls once a second cannot. So the stewards tell those the share:
//
//  1. While answers are quick, all calls go.
//  2. If answers are late, or as many calls are under way as would make them late, then as many go as the endpoint answers,
//     less what lets the others leave its queue within the time that callers wait. But nothing is held back while its siblings take them.
//  3. If nobody is answered, a few probes go. As soon as two members get answers, most of what the endpoint has answered
//     before may go again.
//  4. Otherwise the share grows: quickly up to what the endpoint has answered before, and then by a fifth in the time in which a
//     step shows.
//  5. If answers take as long when hardly any calls go, load is not the reason, and nothing is held back for it.
//
// An endpoint with a short queue refuses what it has no room for. It shows by answers that get no more when more is sent. Then
// there are no retries, which would only bring refusals, and for longer each time that they bring them back. If calls have classes,
// those of the lowest ones are held back that it does not answer anyway, so that it refuses none of the others.
//
// If all attempts fail, the shared circuit breaker applies in addition; see outage.go.
//
// # Invariants
//
//  1. The share is never 0: probes always go.
//  2. One reporter among several cannot restrict an endpoint, nor can what only one sees.
//  3. A report that is not newer than the last one from the same member changes nothing.
//  4. An endpoint can ask for retries to wait (pushback). Stewards pass that on if two reporters have seen it within 5 s,
//     for as long as the second longest of these reports says, and never for more than 30 s.
package aggregator

import "time"

// Tick is how often reports are sent and stewards decide.
const Tick = 250 * time.Millisecond

const (
	quickPart = .5  // of the time that callers wait: an answer within it is quick, as in package window
	queuePart = .1  // by which part of that time answers are later where there is a queue
	fill      = .8  // of the room that is to be used, so that the queue gets shorter
	grows     = 3.  // times the share in the time in which a step shows, up to what the endpoint has borne
	eases     = 1.2 // the same from there on: with more it was buried again and again
	shows     = .5  // seconds from a call to the decision about it, besides the time of the answer
	backPart  = .8  // of what the endpoint has borne may go as soon as it answers again
	nobody    = 20  // calls in a row without an answer that show that nobody gets any: fewer are lost by chance
	probes    = 3.  // calls a second that go whatever happens
	probesOf  = .01 // and of all calls
	tries     = .5  // calls a second that go where nobody is answered: the endpoint may have to work off what it gets when it is back
	triesOf   = .05 // and of all calls, but not more than probes
	fewEnded  = 10  // attempts in a tick below which what is answered a second is averaged over more ticks
	failing   = .07 // share of failures from which an endpoint does not count as well
	relieves  = .25 // share of its calls that siblings take from which late answers are left to them: they have less to do
	granted   = 1.5 // retries that a success pays for, as members of earlier releases hear it

	heardFor = 2 * time.Second // without an answer, after which only those few tries go
	calm     = time.Second     // how long only probes must have gone until late answers show that load is not the reason
)

// room is the state of the law.
type room struct {
	phi     float64       // share of the calls that may go
	base    float64       // seconds that answers take without a queue
	mean    float64       // seconds that answers take at present
	last    float64       // answers a second in the last tick
	bears   float64       // the same on average over more ticks, if there are few
	bore    float64       // what it answered when it last had a queue, or when all was well
	lost    float64       // attempts a second that get no answer
	silent  time.Duration // since when nobody is answered; 0: some are
	heard   time.Duration // when anybody last got an answer
	queued  time.Duration // when successes last had a latency that shows a queue
	back    time.Duration // when answers were last quick again
	free    time.Duration // until when all calls go, since another one has got an answer
	probing time.Duration // since when only probes go; 0: more do
	refusal refusal
	late    bool // answers were late in the last tick
	alone   bool // nobody is answered by the word of the only reporter
}

func newRoom() room { return room{phi: 1} }

// seen is what the reports of a tick say.
type seen struct {
	wanted   float64 // calls a second
	ok       float64 // attempts that were answered in this tick
	fast     float64 // that failed at once
	slow     float64 // that failed after a while, mostly without an answer
	latency  float64 // mean of the answers, in seconds
	under    float64 // attempts under way that are not late
	missing  float64 // attempts that are late, or have had no answer since the last one that anybody got
	answered int     // reporters that got answers, in this tick or while nobody else did
	refused  int     // reporters of whose attempts some failed at once
	waiting  int     // reporters that wait in vain
	present  int     // reporters
	timeout  float64 // seconds that callers wait
	relief   float64 // share of its calls that its siblings take; see package avoid
	inForce  float64 // the share in force, on which at least two stewards agree
}

// step decides which share of the calls may go, and says why.
func (r *room) step(now time.Duration, t *seen) Why {
	wanted, dt := max(t.wanted, .01), Tick.Seconds()
	if t.ok > 0 {
		r.heard = now
	}
	least := r.least(now, wanted)
	x := r.answers(t)
	t.latency = r.typical(t)
	if t.ok > 0 && (r.base == 0 || t.latency < r.base) {
		r.base = t.latency
	}
	quick, queue := r.base+quickPart*(t.timeout-r.base), r.base+queuePart*(t.timeout-r.base)
	if t.ok > 0 && t.latency > queue {
		r.queued = now
	}
	under := min(t.under, 2*t.latency*x+1)                       // where answers are quick, the others are streams and the like
	if r.lost += (t.slow/dt - r.lost) * .1; t.latency <= quick { // who gets no answer where others get theirs waits in no queue
		under = max(under-r.lost*t.timeout, 0)
	}
	if r.phi = t.inForce; r.phi > 2*least {
		r.probing = 0
	} else if r.probing == 0 {
		r.probing = now
	}
	why := Well
	if r.contradicted(now, t) {
		return Returns
	}
	switch late := t.relief < relieves && (t.latency > quick || t.latency > queue && (r.phi < 1 || under > quick*x)); {
	case t.ok == 0 && t.missing >= nobody && enough(t.waiting, t.present):
		if r.silent == 0 {
			r.silent = now
		}
		least = r.least(now, wanted)
		r.phi, why = least, Silent
		r.alone = t.present == 1
	case t.ok == 0:
		if r.phi < 1 {
			why = Silent
		}
	case r.silent > 0 && t.latency <= quick && enough(t.answered, t.present):
		r.silent, r.back, r.phi, why = 0, now, max(r.phi, backPart*r.bore/wanted), Returns
	case late && r.probing > 0:
		if why = Late; now-r.probing > calm+time.Duration(t.latency*float64(time.Second)) {
			r.base, why = t.latency, Returns
		}
	case late && r.back > 0 && (now-r.back).Seconds() < t.timeout: // calls that were sent before
		why = Late
	case late && r.phi == 1 && !r.late: // it may only have paused
		r.late, why = true, Late
	case late:
		r.late, r.bore, why = true, x, Late
		r.phi = (x + (fill*quick*x-under)/max(1, t.timeout)) / wanted
	case r.phi < 1:
		by := grows
		if r.bore > 0 && r.phi*wanted > backPart*r.bore { // while nothing is known of it, it may bear all
			by = eases
		}
		r.phi *= 1 + (by-1)*dt/(shows+t.latency)
		why = Returns
	default:
		r.late = false
		r.bore += (x - r.bore) * .1
	}
	r.phi = min(max(r.phi, least), 1)
	if r.refusal.step(t); why == Well && r.refusal.bars() {
		why = Refuses
	}
	return why
}

// least returns the share of the calls that go whatever happens. As soon as one is answered there are more, since two members must say so.
func (r *room) least(now time.Duration, wanted float64) float64 {
	n := max(probes, probesOf*wanted)
	if r.silent > 0 && now-r.heard > heardFor {
		n = min(n, max(tries, triesOf*wanted))
	}
	return min(n/wanted, 1)
}

// answers returns how many attempts the endpoint answers a second, well or not.
func (r *room) answers(t *seen) float64 {
	n := t.ok + t.fast
	now := n / Tick.Seconds()
	x := (now + r.last) / 2
	if n < fewEnded && r.bears > 0 {
		x = r.bears + (now-r.bears)*max(n, 1)/(2*fewEnded)
	}
	r.last, r.bears = now, x
	return x
}

// contradicted reports whether nobody was answered by the word of the only reporter, and another one has got an answer. Then all
// calls go again, for long enough for all stewards to say so.
func (r *room) contradicted(now time.Duration, t *seen) bool {
	if r.alone && r.silent > 0 && t.present > 1 && t.ok > 0 {
		r.silent, r.free = 0, now+time.Second
	}
	if now >= r.free {
		return false
	}
	r.phi = 1
	return true
}

// typical returns how long answers take at present. Where there are few in a tick it goes by those before, too: some requests take
// long wherever they go.
func (r *room) typical(t *seen) float64 {
	if r.mean == 0 || r.silent > 0 {
		r.mean = t.latency
	}
	n := t.ok
	if t.latency < r.mean { // what waits in a queue is never quick
		n *= 3
	}
	r.mean += (t.latency - r.mean) * min(n/fewEnded, 1)
	return r.mean
}

// enough reports whether what so many reporters see counts: one alone is believed only if there is no other.
func enough(reporters, present int) bool { return reporters >= 2 || reporters == 1 && present == 1 }

// Why is the reason for a decision.
type Why uint8

// The reasons.
const (
	Well    Why = iota // all calls may go
	Silent             // nobody is answered
	Late               // answers are late, or would be if more calls went
	Returns            // answers are quick again, and the calls return step by step
	Refuses            // the endpoint refuses what it has no room for
	Rested             // operators' orders are in force, so stewards decide nothing
)

func (y Why) String() string {
	return [...]string{"well", "nobody is answered", "answers are late", "calls return", "it refuses for load", "an operator decides"}[y]
}

// Spares reports whether a restriction that is for members with the given patience spares one whose attempts may take
// as long as timeout: it waits so much longer that it has to find out by itself.
func Spares(patience, timeout time.Duration) bool { return patience > 0 && timeout >= 4*patience }
