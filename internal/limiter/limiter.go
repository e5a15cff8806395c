// Package limiter decides how many calls a process may have under way to an endpoint: as many as are answered within half of
// the time that callers wait. It needs nobody else for that, and acts with each answer.
//
// # The law
//
//  1. While answers are quick there is no limit. An answer is quick if it comes within half of the time that callers wait,
//     beyond what it takes by itself. Some are late by chance, so none counts while they take as long as ever on average.
//  2. A late answer shows how many fit: if 20 calls took .4 s and .5 s is quick, 25 fit. So does a quick one that has waited in a queue,
//     if more than these are under way by now.
//  3. If nobody is answered, the limit halves until one call at a time is left, and then there are ever longer pauses: what is sent may
//     have to be worked off when the endpoint is back. The first quick answers open it again.
//  4. A call that was overtaken by a quick answer is lost, or takes long by its nature. It waits in no queue, and does not count.
//     But once the usual answers have ceased, one that is much quicker overtakes nobody: it may come from a cache.
//  5. If calls take as long when few are under way, load is not the reason, and nothing is held back for it.
//  6. Who makes next to no calls is no load, so it has no limit as long as it is answered at all, be it late.
//
// How long callers wait is what their timeouts say, unless they show that it is less: by giving up, one after the other, or
// by a proxy that cuts them off (patience.go).
//
// All other calls are callers of the same window who yield sooner. Retries may fill half of it, and calls of lower classes a part.
// A process that is a guest, since its own endpoint fails, halves its limit as soon as answers come a tenth of the time later than
// they might. So those who are at home lose hardly anything by it.
//
// A process that suddenly wants to make several times as many calls to a service as usual goes back to about its usual number while answers
// are late: it would take the place of all others.
package limiter

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	quick      = .5 // of the time that callers wait: an answer within it is quick. With more the queue is as long when it is noticed
	guestQuick = .1 // the same for guests, who must notice before those at home do
	queued     = .2 // of the time that a quick answer may wait: from there on it tells of a queue. Less may be chance

	unanswered = 5 // calls in a row without an answer before the endpoint counts as silent: fewer are lost by chance
	othersKnow = 4 // times as many while others are answered

	few    = 2    // calls under way whose quick answers say nothing about how many more fit
	memory = 256. // calls over which the most that were under way is forgotten

	callers = 64 // calls over which it is taken how long callers wait

	step       = .5  // how far an answer moves the limit, in calls. It takes several, since some requests take long wherever they go
	guestStep  = .3  // the same for guests, of whom there may be many
	visits     = 6   // late answers in a row that show a guest a queue: some are late wherever they come from
	rareVisits = 2   // the same for one that calls seldom, and would find out too late
	rare       = 2.5 // calls a second below which it does
	veryLate   = 3   // late answers that one counts for at most, if it takes so many times as long as it may
	guestStart = 4   // calls that may be under way at first: the endpoint has its own users
	guestsAll  = 32  // the same for all processes together: two hundred guests with four calls each bury it
	guestLeast = .05 // with a hundred guests a call each would be too much
	newLeast   = .02 // for who has never had an answer: all may have started together, and ask more than can be answered
	newPart    = 4   // part of the time since its first call that a pause lasts then at most
	follower   = 3   // calls that may be under way at least where the fleet decides how many go

	retries = .5 // of the window that retries may fill

	idles       = .8  // places of the endpoint that are busy with the calls of all processes: below that it has time to spare
	backlog     = 2.  // seconds in which it may then work off, one by one, what it has not answered
	backlogMost = 500 // calls that this may be
	fleet       = 5   // processes that call the endpoint, if nobody knows

	seldom = 1.  // calls a second, on average, below which a process is no load
	bursts = 25. // the same for a moment

	surges     = 3                // times the usual number of calls a second that is a surge
	surgeLeast = 10               // calls a second above that, since a few more are chance
	surgeKnown = 20 * time.Second // how long a process must have called the endpoint to know its usual number
	usualOver  = 5 * time.Minute  // how slowly that follows
	surgeHolds = 30 * time.Second // how long after a late answer a surge is held back
	surgeRises = 1.05             // a second, meanwhile

	idle = 20 * time.Second // without a call, after which nothing that was known of the load holds any more

	pauseFrom = 3 * time.Second // without an answer, after which there are pauses between calls
	pauseMost = 2 * time.Second // they last longer only where there has never been an answer

	// queuedPauseFrom replaces pauseFrom for the probes of a wait queue. In a short outage, each pause
	// would cost the calls whose deadlines pass during it.
	queuedPauseFrom = 10 * time.Second

	rests     = 30 * time.Second // without a late answer, after which the limit rests
	restricts = 2 * time.Second  // after a refusal, for which the window counts as restricting calls
	lastCalls = 32.              // calls over which the share is taken that finds room
)

// Window belongs to one endpoint. Make one with New. It is safe for concurrent use.
//
// While all is well and calls come often, most of them are only counted: those that are looked at say enough.
type Window struct {
	calm   atomic.Bool   // all is well
	looked atomic.Int64  // when a call was last looked at
	fine   atomic.Int64  // how long an answer may take that is quick
	counts atomic.Uint64 // the calls that were only counted: those under way in the lower half, and all so far in the upper one

	mu       sync.Mutex
	given    int           // calls that were only counted, and are given up; see forget
	ceased   time.Duration // when calls last began or ceased to be only counted
	guest    bool
	patience time.Duration // how long callers wait; the longest of them where they differ
	waits    waits
	limit    float64 // how many calls may be under way; infinite until an answer is late. Below 1 there are pauses
	under    int     // calls under way that are not lost
	most     float64 // the most that there were lately

	open  []call // the calls since the last one that was overtaken or has ended, in the order in which they were sent
	head  int    // the first of them
	first uint64 // its number
	seen  uint64 // the number of the first one that may still be quick

	own, lone  time.Duration // how long answers take by themselves, and what the last call took that was alone under way
	ahead      int           // calls under way when the one was sent that has just shown own to be longer; 0: none has
	row        int           // calls without an answer since the last quick one
	missed     int           // how many the last such row had
	quick      time.Duration // when that came
	silent     bool          // nobody has been answered since then
	late       time.Duration // when an answer was last late, or missing
	unanswered time.Duration // when a call last ended without an answer
	timeouts   int           // calls in a row that have timed out
	hung       time.Duration // when that row was last long enough to show an unresponsive endpoint
	cut        time.Duration // when the limit was last halved
	asked      time.Duration // when somebody last wanted to make a call, or a retry
	sent       time.Duration // when the last call was sent
	awake      time.Duration // since when this process has not stood still: calls have waited no longer, as far as it can tell
	fleet      int           // processes that call the endpoint
	only       bool          // it is the only one that could take the calls
	load       load
	lates      int  // late answers in a row, to a guest
	begins     bool // it has not had so many yet

	through float64       // share of the first attempts that found room, of the last few dozen
	refused time.Duration // when one did not
	surged  time.Duration // when one did not because of a surge
}

const never = math.MinInt64 / 2

// New returns the window of an endpoint that nobody has called yet.
func New() *Window {
	return &Window{limit: math.Inf(1), fleet: fleet, first: 1, quick: never, late: never, cut: never, hung: never, refused: never, surged: never, through: 1}
}

// Guest says whether this process is at home elsewhere.
func (w *Window) Guest(is bool) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.guest != is {
		w.guest = is
		w.begin()
		w.calm.Store(false)
	}
}

// begin begins anew: without a limit or, for a guest, with a few calls, and one more with each quick answer.
func (w *Window) begin() {
	w.limit, w.begins = math.Inf(1), true
	if w.guest {
		w.limit = min(guestStart, guestsAll/float64(w.fleet))
	}
}

// Caller says who wants to make a call.
type Caller struct {
	Patience time.Duration // how long callers wait for an answer
	Chosen   bool          // a client of this process has chosen that, who may be anybody
	Unsaid   bool          // the program has not said it
	Retry    bool
	Queued   bool          // it has asked before, so it is no further load
	Ahead    int           // waiting calls for which it must leave slots free
	Part     float64       // of the window that calls like this one may fill; 0: all of it. It may be more than 1
	Answered bool          // others get answers at present
	Follows  bool          // the fleet decides how many calls go, since this process makes too few to know
	Fewer    bool          // the fleet lets fewer go than are wanted
	Strained bool          // the cluster sees late answers there, so guests leave
	Usual    float64       // calls a second that processes like this one make; 0: unknown
	Moved    bool          // more calls than usual have come here from other endpoints, and are no more in all
	Probe    bool          // it is one of the fleet's probes, whose pace the cluster sets
	Only     bool          // no other endpoint could take the call
	Lenient  bool          // the limit applies only after a row of timeouts, and while the endpoint recovers from that
	Fleet    int           // how many of them there are; 0: unknown
	Chance   float64       // uniform in [0, 1)
	Awake    time.Duration // since when this process has not stood still
}

// Refusal says why a call must not be sent.
type Refusal uint8

// The refusals.
const (
	None  Refusal = iota
	Full          // as many calls are under way as are answered in time
	Surge         // this process makes several times as many calls as usual
)

// Enter counts a call that is about to be sent, unless there is no room for it. Call End or Leave when it is over.
func (w *Window) Enter(now time.Duration, c Caller) (Sent, Refusal) {
	if s, ok := w.Counted(now); ok {
		return s, None
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s, no := w.enter(now, c)
	if !c.Retry {
		w.count(now, no == None)
	}
	w.looked.Store(int64(now))
	w.settle(now)
	return s, no
}

// resting reports whether the limit does not apply, since answers have not been late for a while, and not thanks to it. It does again with the
// next one that is.
func (w *Window) resting(now time.Duration) bool {
	return !w.guest && now-w.late > rests && (now-w.refused > restricts || !w.waits.risen(w.good()))
}

// free reports whether the limit does not matter.
func (w *Window) free(now time.Duration) bool {
	return math.IsInf(w.limit, 1) || w.resting(now) || w.limit > 2*w.most && now-max(w.late, w.refused) > rests
}

// settle finds out whether all is well.
func (w *Window) settle(now time.Duration) {
	if is := w.resting(now) && w.row == 0; is != w.calm.Load() {
		w.calm.Store(is)
		w.ceased = now
	}
	if good := int64(w.good()); good != w.fine.Load() {
		w.fine.Store(good)
	}
}

func (w *Window) enter(now time.Duration, c Caller) (Sent, Refusal) {
	if c.Unsaid {
		c.Patience = max(c.Patience, w.waits.unsaid(w.own))
	}
	c.Patience, w.patience = w.waits.limit(now, c.Patience), w.waits.limit(now, w.patience)
	if c.Chosen && w.patience > 0 { // it takes many to make it longer, or a few strangers could keep the window from closing
		c.Patience = min(c.Patience, w.patience+w.patience/callers)
	}
	w.patience = max(c.Patience, w.patience-(w.patience-c.Patience)/callers)
	w.fleet = cmp.Or(c.Fleet, fleet)
	if w.quick == never || now-w.asked > idle { // the last time may have been an hour ago
		w.row, w.quick, w.load = 0, now, load{}
		w.begin()
	}
	w.asked, w.awake, w.only = now, c.Awake, c.Only
	if !c.Retry && !c.Queued && !w.load.takes(now, now-w.late, &c, uint32(w.counts.Load()>>32)) && !c.Lenient {
		w.surged = now
		return 0, Surge
	}
	w.look(now, c.Answered)
	if (c.Follows && (!w.silent || c.Fewer || c.Answered) || c.Probe) && !w.guest { // it may find out before the fleet that nobody is answered
		w.limit = max(w.limit, follower)
	}
	if w.guest && c.Strained {
		w.leave(now, w.patience)
	}
	if !w.room(now, c) {
		return 0, Full
	}
	w.under++
	n := w.under + w.counted()
	w.most = max(w.most*(1-1/memory), float64(n))
	w.sent = now
	return w.add(now, n), None
}

// count notes whether a first attempt has found room.
func (w *Window) count(now time.Duration, found bool) {
	switch {
	case !found:
		if now-w.refused > restricts {
			w.through = 1
		}
		w.refused = now
		w.through -= w.through / lastCalls
	case w.through < 1:
		w.through += (1 - w.through) / lastCalls
	}
}

// Room reports whether there is room for a call. It counts nothing.
func (w *Window) Room(now time.Duration, c Caller) bool {
	if w == nil {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.room(now, c) || !c.Retry && !w.silent && now-w.asked > idle // Enter begins anew then
}

func (w *Window) room(now time.Duration, c Caller) bool {
	w.forget(now)
	if c.Lenient && now-w.hung > rests {
		return true
	}
	limit := w.limit
	if w.resting(now) && !w.silent {
		limit = math.Inf(1)
	}
	if c.Retry && w.silent {
		return false
	}
	if w.silent && limit >= 1 && now-w.sent >= pauseMost { // those under way may all be lost
		return true
	}
	switch {
	case c.Retry:
		limit *= retries
	case c.Part > 0 && w.guest: // those of lower classes leave sooner, and come back later
		limit *= c.Part * c.Part
	case c.Part > 1: // half of a few is hardly anything
		limit = max(limit*c.Part, limit+2)
	case c.Part > 0 && limit > 1:
		limit = max(limit*c.Part, 1)
	}
	from := pauseFrom
	if c.Queued {
		from = queuedPauseFrom
	}
	if w.silent && limit < 2 && now-w.sent < min((now-w.quick-from)/2, pauseMost) {
		return false
	}
	if limit < 1 {
		pause := time.Duration(float64(w.good()) / limit)
		if w.own == 0 {
			pause = min(pause, (now-w.quick)/newPart)
		}
		return !c.Retry && w.under+w.counted() == 0 && now-w.sent >= pause
	}
	return float64(w.under+w.counted()+c.Ahead) < math.Floor(limit)
}

// good is how long an answer may take that is quick.
func (w *Window) good() time.Duration { return w.goodFor(w.patience) }

// goodFor is the same for a caller who waits so long.
func (w *Window) goodFor(patience time.Duration) time.Duration {
	part := quick
	if w.guest {
		part = guestQuick
	}
	return w.own + time.Duration(part*float64(max(patience-w.own, 0)))
}

// look notes which calls wait in vain.
func (w *Window) look(now time.Duration, answered bool) {
	good := w.good()
	for w.seen = max(w.seen, w.first); ; w.seen++ { // a busy process may have thousands that hang
		i := w.head + int(w.seen-w.first)
		if i >= len(w.open) || now-max(w.open[i].at, w.awake) <= good {
			break
		}
		w.miss(&w.open[i])
	}
	w.silence(now, answered)
}

func (w *Window) miss(c *call) {
	if !c.counted && !c.ended {
		c.counted = true
		w.row++
		w.missed = w.row
	}
}

// silence finds out that nobody is answered. Then there are no retries. If it goes on, the limit halves.
func (w *Window) silence(now time.Duration, answered bool) {
	many := unanswered
	if answered {
		many *= othersKnow
	}
	half := w.patience / 2
	most := half
	if w.load.few() { // those that come together may all be slow
		most = w.patience
	}
	if w.row < many || now-max(w.quick, w.awake) <= most {
		return
	}
	if w.silent = true; w.row < w.spare() {
		return
	}
	w.bound()
	if now-w.cut >= half {
		w.late, w.cut = now, now
		w.set(w.limit / 2)
	}
}

// spare returns how many calls without an answer do no harm. They may be what finds out that old connections lead nowhere.
func (w *Window) spare() int {
	own, fleet := w.own.Seconds(), float64(w.fleet)
	if !w.only || own == 0 || w.load.recent*fleet*own > idles {
		return 0
	}
	return int(min(backlog/own, backlogMost) / fleet)
}

// bound ends the time without a limit.
func (w *Window) bound() {
	if math.IsInf(w.limit, 1) {
		w.limit = max(float64(w.under+w.counted()), w.most) + 1
	}
}

func (w *Window) set(limit float64) {
	least := 1.
	switch {
	case w.guest:
		least = guestLeast
	case w.own == 0:
		least = newLeast
	}
	w.limit = max(limit, least)
}

// Ending says how a call has ended.
type Ending struct {
	OK       bool          // it was answered
	GivenUp  bool          // it was given up after clearly more time than answers take
	Took     time.Duration // how long it took
	Patience time.Duration // how long its caller would have waited; 0: as long as others
	Answered bool          // others get answers at present
	Awake    time.Duration // as in Caller
}

// End takes in how a call has ended.
func (w *Window) End(now time.Duration, s Sent, e Ending) {
	if w.EndedWell(s, e.Took) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.settle(now)
	w.awake, e.Patience = e.Awake, cmp.Or(e.Patience, w.patience)
	if e.OK {
		w.timeouts = 0
	} else if e.GivenUp {
		if w.timeouts++; w.timeouts >= unanswered {
			w.hung = now
		}
	}
	only := s.number() == 0
	if only {
		w.counts.Add(^uint64(0))
	}
	switch {
	case e.OK && !w.waits.answer(now, e.Took, w.own, w.row == 0 && now-w.late > rests && now-w.refused > restricts) && s.number() > w.first: // it has passed by those before it
		w.end(s)
		return
	case !e.OK && w.waits.failure(now, &e, w.goodFor(max(e.Patience, w.patience))):
		w.row = max(w.row, unanswered)
	}
	e.Patience, w.patience = w.waits.limit(now, e.Patience), w.waits.limit(now, w.patience)
	busy := w.under + w.counted()
	lost := !only && s.number() < w.first
	if e.OK && !only && !w.waits.exception(e.Took, w.own) {
		w.learn(s.n(), busy, e.Took)
	}
	switch {
	case e.OK || lost || e.Took <= w.goodFor(e.Patience):
	case only:
		w.row++
	default:
		w.miss(w.at(s))
	}
	w.end(s)
	switch good := w.goodFor(e.Patience); {
	case !e.OK && e.Took > good:
		w.unanswered = now
		w.silence(now, e.Answered)
	case !e.OK: // a refusal says nothing about a queue
		if w.silent && now-w.unanswered > queuedPauseFrom { // but the endpoint responds again, so retries may go
			w.quick, w.row, w.silent = now, 0, false
		}
	case e.Took <= good:
		w.quick, w.row, w.lates, w.silent = now, 0, 0, false
		if !only && !lost && w.overfull(s.n(), busy, e.Took, good) {
			w.late = now
			w.bound()
		}
		w.overtake(s)
		w.fit(s.n(), e.Took, good)
	case w.guest:
		w.row = 0
		many := visits
		if max(w.load.recent, w.load.count) < rare {
			many = rareVisits
		}
		if w.lates += int(min((e.Took-w.own)/max(good-w.own, 1), veryLate)); w.lates < many {
			break
		}
		w.leave(now, e.Took)
	case w.load.few():
		w.row, w.limit = 0, math.Inf(1)
	case !lost: // one that was overtaken has waited in no queue
		if w.row = 0; w.waits.risen(good) {
			w.late = now
			w.bound()
		}
		w.fit(s.n(), e.Took, good)
	}
}

// overfull reports whether a quick answer has waited in a queue that is too long by now: n calls were under way when it was sent, and busy
// are now. Where callers wait for long, the first late answer would come only when that takes minutes to work off.
func (w *Window) overfull(n, busy int, took, good time.Duration) bool {
	waited, may := float64(took-w.own), float64(good-w.own)
	return w.waits.risen(good) && waited > queued*may && float64(busy)*waited > float64(n)*may && !w.guest && !w.load.few()
}

// leave halves the limit of a guest, and again after half the time that answers take: those that come sooner were sent before.
func (w *Window) leave(now, took time.Duration) {
	w.late, w.begins = now, false
	w.limit = min(w.limit, float64(max(w.under, 1)))
	if now-w.cut >= took/2 {
		w.cut = now
		w.set(w.limit / 2)
	}
}

// Excused takes in an answer which says that a service below the endpoint has failed. Then the endpoint is not silent, and the call
// has not waited in its queue. To hold calls back is for the endpoint, which knows which of them need that service.
func (w *Window) Excused(now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.quick, w.row, w.silent = now, 0, false
	w.fit(1, w.own, w.good())
}

// Recovered takes in that another process has got a response from an endpoint that was unresponsive. It
// ends the pauses between requests. The limit then grows with this process's own responses.
func (w *Window) Recovered() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.silent && !w.guest {
		w.quick, w.row, w.silent, w.limit = w.asked, 0, false, max(w.limit, follower)
	}
}

// Leave takes back a call whose end says nothing: its caller has gone.
func (w *Window) Leave(s Sent) {
	if s.number() == 0 {
		if s != 0 {
			w.counts.Add(^uint64(0))
		}
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end(s)
}

// learn finds out how long answers take if load is not the reason. n calls were under way when this one was sent, and busy
// are now.
func (w *Window) learn(n, busy int, took time.Duration) {
	if w.own == 0 && w.patience == guessFirst { // that was for want of any answer
		w.patience = w.waits.unsaid(took)
	}
	alone, lone := busy == 1 && n == 1, w.lone
	if alone {
		w.lone = took
	}
	early, ahead := 4*n <= busy, w.ahead
	if !early {
		w.ahead = 0
	}
	switch {
	case took < w.own, w.own == 0:
		w.own = took
	case early && ahead == 0:
		w.own, w.ahead = took, n
	case early: // in a queue it takes longer with each call ahead
		w.own = max(w.own, took*time.Duration(min(ahead, n))/time.Duration(n))
	case alone && lone > 0 && took > lone/10*9: // nor was it sooner alone, twice
		w.own = min(took, lone)
	}
}

// fit moves the limit towards as many calls as are answered in good time, if n of them took so long.
func (w *Window) fit(n int, took, good time.Duration) {
	if w.load.few() && !w.guest {
		w.limit = math.Inf(1)
	}
	if math.IsInf(w.limit, 1) {
		return
	}
	fits := 2 * w.limit
	if took > w.own {
		fits = min(fits, float64(n)*float64(good-w.own)/float64(took-w.own))
	}
	if took <= good && n <= few {
		fits = max(fits, w.limit)
	}
	by := step
	if w.guest && !w.begins {
		by = guestStep
	} else if w.guest {
		by = 1
	}
	w.set(w.limit + (fits-w.limit)*min(1, by/w.limit))
}

// State is what there is to say of a window.
type State struct {
	Limit    float64       // how many calls may be under way; 0: there is no limit that matters
	UnderWay int           // calls under way that wait in a queue, if there is one
	Through  float64       // share of the first attempts that have found room lately; 1 if none was refused
	Surge    float64       // the same if it is for a surge; else 0
	Silent   bool          // nobody is answered
	Missed   int           // calls without an answer since the last quick one, or else in the row before it
	Spare    bool          // an idle endpoint may still get more requests, which use up stale connections; see spare
	NoRetry  bool          // there are no retries, since nobody is answered
	Own      time.Duration // how long answers take by themselves
	Slow     bool          // they take over half of the time that callers wait: after a timeout there is nothing to spare for a retry
}

// State returns the present state.
func (w *Window) State(now time.Duration) State {
	if w == nil {
		return State{Through: 1}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forget(now)
	s := State{UnderWay: w.under + w.counted(), Through: 1, Missed: cmp.Or(w.row, w.missed), Silent: w.row > 1 && now-w.quick > w.patience/2, NoRetry: w.silent, Spare: w.cut <= w.quick && w.spare() > 0, Own: w.own, Slow: w.own > w.patience/2}
	if !w.free(now) {
		s.Limit = max(w.limit, 1)
	}
	if now-w.refused <= restricts {
		s.Through = w.through
	}
	if now-w.surged <= restricts {
		s.Surge = w.through
	}
	return s
}
