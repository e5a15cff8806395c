package incident

import (
	"math"
	"strconv"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Calm is how long nothing must restrict an endpoint before its incident is over. A relapse within
// that time belongs to the same incident.
const Calm = 10 * time.Second

// Counters are cumulative numbers about one endpoint. They only grow.
type Counters struct {
	model.Totals
	model.Tally
	Denied   uint64  // retries that the budget did not pay for
	Borrowed float64 // tokens, for the whole service

	ServiceCalls model.CallCounts
}

// Seen is what a member sees of an endpoint at one moment.
type Seen struct {
	Advice  *model.Advice // what the cluster and operators advise, whether or not the process follows it
	Shadow  bool          // it does not
	Itself  bool          // the process holds back calls by itself
	Breaker string        // the state of the process's own breaker
	Avoided model.Avoidance
	Counters

	Status  model.EndpointStatus // what is in force in this process
	Serving []string             // the healthy endpoints of the service that serve calls
}

// Quiet reports whether nothing restricts the endpoint, and nothing has ever become of its calls that
// a record would tell. Such an endpoint needs no Tracker.
func (s *Seen) Quiet() bool {
	_, restricted := s.by(true)
	return !restricted && s.Tally == model.Tally{} && s.Denied == 0
}

// by returns who restricts the endpoint, if anybody does. called says that somebody has called it
// lately: a breaker that nobody calls stays half-open for ever and restricts nobody.
func (s *Seen) by(called bool) (who model.Source, restricted bool) {
	switch a := s.Advice; {
	case a.Phi < model.PhiFull || a.Mode != coord.RetryAll || a.Outage.Down():
		return a.Source, true
	case a.RetriesOff != nil:
		return model.SourceOperator, true
	case s.Avoided.Share > 0:
		return s.Avoided.Source, true
	}
	return model.SourceLocal, s.Itself || s.Breaker == "open" || s.Breaker == "half-open" && called
}

// Tracker makes the records of one endpoint. It looks at the endpoint once every interval, such as a
// quarter of a second, and what it sees then counts for the whole interval.
type Tracker struct {
	at   time.Time // the end of the last interval
	last Counters  // at that time
	run  *run      // nil while there is no incident
}

// run is an incident for which there is no record yet.
type run struct {
	record Record
	lowest model.Phi
	lowAt  time.Time // when it was last that low
	fullAt time.Time // when phi was first full after that; zero if it was not
	order  *model.Override
	begun  *model.Beginning // what Evidence is from; nil if that is from elsewhere
	avoids model.Evidence   // why first attempts began to avoid it, if the cluster has decided that
	from   Counters         // when it began
	course course

	causes  []causeTime
	sources [model.SourceOperator + 1]time.Duration // for how long each has restricted the endpoint

	// While something restricts the endpoint calm is zero. Then it is the time from which on nothing
	// has, and till holds the counters at that time.
	calm time.Time
	till Counters
}

// New returns a Tracker for an endpoint that nothing restricted at the given time, when its counters
// were c.
func New(at time.Time, c Counters) *Tracker { return &Tracker{at: at, last: c} }

// Began returns when the incident began for which there is no record yet. It returns the zero time if there is none.
func (t *Tracker) Began() time.Time {
	if t == nil || t.run == nil {
		return time.Time{}
	}
	return t.run.record.Began
}

// Skip begins the next interval at the given time, because nobody has looked since the last one. There must be no incident
// under way, unless that is when the last one ended.
func (t *Tracker) Skip(to time.Time) { t.at = to }

// Tick ends an interval. If an incident is over by now, Tick returns its record, but for who made it
// and of which endpoint. It does nothing if no time has passed since the last interval.
func (t *Tracker) Tick(now time.Time, s *Seen) (over *Record) {
	took := now.Sub(t.at)
	if took <= 0 {
		return nil
	}
	who, restricted := s.by(s.Demand != t.last.Demand)
	if x := t.run; restricted && x != nil && x.record.Shadow != s.Shadow && (s.Shadow || !x.calm.IsZero()) {
		over = t.part()
	}
	if restricted && t.run == nil {
		t.run = &run{record: Record{Version: Version, Began: t.at, FoundBy: who, Shadow: s.Shadow}, lowest: model.PhiFull, from: t.last}
	}
	if x := t.run; x != nil {
		x.course.add(partOf(took, s.Advice.Phi, &t.last, &s.Counters))
		switch {
		case restricted:
			x.calm, x.course.kept = time.Time{}, 0
			x.note(t.at, now, who, s)
		case x.calm.IsZero(): // it was lifted within this interval
			x.calm, x.till, x.course.kept = now, s.Counters, len(x.course.parts)
			x.note(t.at, now, who, s)
		case now.Sub(x.calm) >= Calm:
			over, t.run = x.end(), nil
		}
	}
	t.at, t.last = now, s.Counters
	if restricted && t.run.record.Shadow != s.Shadow {
		over = t.part()
	}
	return over
}

// part returns the record of an incident up to now, because shadow mode begins or ends. What follows has a record of its own:
// nobody could tell the calls apart otherwise. The interval in which that happens belongs to the part in shadow mode.
func (t *Tracker) part() *Record {
	x := t.run
	t.run = nil
	if x.calm.IsZero() {
		x.calm, x.till, x.course.kept = t.at, t.last, len(x.course.parts)
	}
	return x.end()
}

// Close returns the record of an incident for which there is none yet, or nil. It says if the incident
// was cut short. A nil Tracker has none.
func (t *Tracker) Close() *Record {
	if t == nil || t.run == nil {
		return nil
	}
	t.run.record.Cut = t.run.calm.IsZero()
	return t.part()
}

// Ongoing returns an interim record of the incident that is not over yet, or nil if there is none. It
// does not change the Tracker, which may be nil.
func (t *Tracker) Ongoing() *Record {
	if t == nil || t.run == nil {
		return nil
	}
	x := *t.run
	if x.calm.IsZero() {
		x.calm, x.till, x.course.kept = t.at, t.last, len(x.course.parts)
	}
	r := x.end()
	r.Ongoing = true
	return r
}

// note takes in what is seen at the end of an interval.
func (x *run) note(was, now time.Time, who model.Source, s *Seen) {
	r, a, took := &x.record, s.Advice, now.Sub(was)
	r.Retries = max(r.Retries, a.RetryMode())
	x.noteStatus(took, s)
	if who != model.SourceLocal && r.Decided.IsZero() {
		r.Decided = was
	}
	if a.InForce() && who != model.SourceOperator {
		x.began(a)
	}
	if s.Breaker != "closed" {
		r.BreakerOpen += took
	}
	if v := &s.Avoided; v.Share > 0 {
		if r.Avoided == 0 {
			r.Fault, x.avoids = v.Fault, v.Evidence
		}
		r.Avoided += took
	}
	switch {
	case a.Override != nil:
		x.order = a.Override
	case a.RetriesOff != nil:
		x.order = a.RetriesOff
	}
	switch {
	case a.Phi == model.PhiFull:
		if x.fullAt.IsZero() {
			x.fullAt = now
		}
		return
	case low(a.Phi, x.lowest):
		x.lowest, x.lowAt, x.fullAt = min(x.lowest, a.Phi), now, time.Time{}
	}
	r.Dimmed += took
}

// low reports whether phi is about as low as it has been. What the probes amount to changes with the load.
func low(phi, lowest model.Phi) bool {
	l := lowest.Float()
	return phi.Float() <= min(1.5*l, l+.05)
}

// began notes on what evidence the endpoint was first restricted, which may still grow.
func (x *run) began(a *model.Advice) {
	switch r := &x.record; {
	case a.Begun != nil && (x.begun == nil && r.Evidence == (model.Evidence{}) || x.begun != nil && x.begun.At == a.Begun.At):
		x.begun, r.Evidence = a.Begun, a.Begun.Evidence
	case r.Evidence == (model.Evidence{}):
		r.Evidence = a.Evidence
	}
}

// end completes the record.
func (x *run) end() *Record {
	const unit = time.Millisecond
	r, from, till := x.record, &x.from, &x.till // a copy, because x is much larger
	lasted := x.calm.Sub(r.Began)
	decided := r.Decided.Sub(r.Began)
	r.Began = r.Began.Round(0).Truncate(unit).UTC()
	r.Ended = r.Began.Add(lasted.Round(unit)) // by the monotonic clock, in case the other one was set meanwhile
	if !r.Decided.IsZero() {
		r.Decided = r.Began.Add(decided.Round(unit))
	}
	if x.order != nil {
		r.Override = x.order.String()
	}
	r.LowestPhi = brief(x.lowest.Float())
	if !x.lowAt.IsZero() && !x.fullAt.IsZero() {
		r.Recovery = x.fullAt.Sub(x.lowAt).Round(unit)
	}
	if r.Dimmed == 0 && x.avoids != (model.Evidence{}) { // the few attempts that it still gets are evidence of little
		r.Evidence = x.avoids
	}
	r.Dimmed, r.BreakerOpen, r.Avoided = r.Dimmed.Round(unit), r.BreakerOpen.Round(unit), r.Avoided.Round(unit)
	p := partOf(0, 0, from, till)
	r.Calls = Calls{
		Wanted: till.Demand - from.Demand, Attempts: p.attempts, Failed: p.failed,
		Retries: till.Retries - from.Retries + total(till.WouldHold) - total(from.WouldHold),
		Refused: p.refused, ByBreaker: till.ByBreaker - from.ByBreaker,
		Held: till.Held - from.Held, Denied: till.Denied - from.Denied, Diverted: till.Diverted - from.Diverted,
		ByClass: till.ByClass.Since(from.ByClass, till.Refused-from.Refused),
	}
	r.Would = Would{
		Refuse: since(till.WouldRefuse, from.WouldRefuse), Hold: since(till.WouldHold, from.WouldHold),
		Divert:  till.WouldDivert - from.WouldDivert,
		Miss:    model.Missed{Sent: till.WouldMiss.Sent - from.WouldMiss.Sent, Lost: till.WouldMiss.Lost - from.WouldMiss.Lost},
		ByClass: till.WouldByClass.Since(from.WouldByClass, total(till.WouldRefuse)-total(from.WouldRefuse)),
	}
	r.Shadow = r.Shadow || r.Would != Would{} // it may have been in shadow mode between two ticks only
	r.Borrowed = math.Round(100*(till.Borrowed-from.Borrowed)) / 100
	r.Course = x.course.points()
	x.conclude(&r, till.ServiceCalls.Since(from.ServiceCalls))
	return &r
}

func total(s model.Spared) uint64 { return s.OK + s.Failed }

func since(now, was model.Spared) model.Spared {
	return model.Spared{OK: now.OK - was.OK, Failed: now.Failed - was.Failed}
}

// brief rounds x to three digits, to keep records short.
func brief(x float64) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 3, 64), 64) // has no error
	return x
}
