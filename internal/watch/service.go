package watch

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/because"
	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/printable"
)

// The log is read by people who want to know what broke, since when, and whom to wake. So a service whose calls fail has one
// line when that begins, another one if it becomes something else or the first pod is back, and one when it is over, whoever decides
// about the calls and however many pods there are. The lines about single endpoints are for level debug.

const (
	lately   = 8  // ticks by which a pod is judged, or those since it began
	fewLost  = 3  // calls that must have failed
	someLost = .1 // and the share of all of them
	begins   = 4  // ticks for which that must be so
	doubts   = 7  // the same if another service may be to blame, and nobody has named it yet
	lasts    = 60 // ticks for which calls must avoid single pods, if no calls fail: one that restarts is soon back
	isWell   = 8  // attempts in a row that must succeed at a pod that calls avoid because it failed: the verdict is old
	heals    = 6  // ticks with calls, in which hardly any fails, after which it is over
	flaps    = 40 // the same if it had been over before
	soon     = 2 * time.Minute
	changes  = 20 // ticks for which something else must be wrong before the log says so
	mostSaid = 3  // lines about one trouble, before the last one
)

// counts are what became of attempts. Those that failed because of another service, below, are among the failed ones.
type counts struct {
	ok, silent, failed, unsent, below uint64
	again                             uint64 // failed ones after which their calls went on
	passed                            uint64 // the same for those that were not sent
	queued                            uint64 // those that were not sent, after which their calls waited for room
}

func (c *counts) add(d counts) {
	*c = counts{c.ok + d.ok, c.silent + d.silent, c.failed + d.failed, c.unsent + d.unsent, c.below + d.below, c.again + d.again, c.passed + d.passed, c.queued + d.queued}
}

// since returns what has come since an earlier reading.
func (c *counts) since(was counts) counts {
	return counts{c.ok - was.ok, c.silent - was.silent, c.failed - was.failed, c.unsent - min(was.unsent, c.unsent), c.below - was.below, c.again - was.again, 0, 0}
}

// unsuccessful returns how many attempts have failed or were refused.
func (c *counts) unsuccessful() uint64 { return c.silent + c.failed + c.unsent }

// lost returns how many calls have failed for good.
func (c *counts) lost() uint64 {
	return c.silent + c.failed - min(c.again, c.silent+c.failed) + c.refused()
}

// refused returns how many calls were not sent anywhere.
func (c *counts) refused() uint64 { return c.unsent - min(c.passed+c.queued, c.unsent) }

// many reports whether n of the attempts or calls that did not succeed are so many that somebody should look.
func (c *counts) many(n uint64) bool { return n > 0 && float64(n) >= someLost*float64(c.ok+n) }

// outcomes is how the attempts at an endpoint end.
type outcomes struct {
	known, left bool
	out         bool      // attempts have failed, and none has succeeded since
	well        uint64    // attempts that have succeeded since the last one that did not
	at          time.Time // when this was last read
	was         counts
	ring        [lately]struct{ ok, unsuccessful uint32 } // attempts in each of the last ticks
}

// serviceLog is what the log tells of a service.
type serviceLog struct {
	service *board.Service
	changes podChanges
	hints   hints

	is, was   board.Repeats // of the service, in this tick and in the last one
	heard     bool          // in this tick
	avoided   bool          // first attempts avoid some of the bad pods
	awaited   bool          // the log has said that calls succeed again, but that some pods are still out
	whole     bool          // it was not only the trouble of a few pods
	tick      counts
	all       int               // endpoints in use
	pods, bad int               // those that were called lately, and the bad ones among them
	out       int               // those in use that have not answered since they failed
	hurt      int               // those at which many calls fail, such as all those of one route
	worst     *Endpoint         // one of the bad pods
	names     map[string]uint64 // how many failed answers have named which services lately
	because   []string          // those that most of them name
	belows    map[string]uint64 // how many of the hurt pods say for which services their own calls fail
	told      []string          // those that most of them name
	at        int               // of the rings of its endpoints
	ended     time.Time         // of the trouble before, if the log had told of it
	warned    time.Time         // when the log last had a warning about one of its endpoints

	run      int // ticks since the trouble began; 0 while there is none
	*episode     // nil until there has been trouble, so read it only if run is not 0
}

// episode is a time in which something is wrong with a service. Most services never have one.
type episode struct {
	trouble     trouble
	healed      int // ticks at its end in which all was well
	other       int // ticks for which something else has been wrong
	said        int // lines about it
	began, last time.Time
	sum, recent counts // since it began, and since the log has told something
	cost        counts // from began to last
}

// logOf returns what the log tells of a service.
func (w *Watcher) logOf(service *board.Service) *serviceLog {
	s := w.services[service]
	if s == nil {
		s = &serviceLog{service: service}
		s.was = service.Repeats()
		if w.services == nil {
			w.services = map[*board.Service]*serviceLog{}
		}
		w.services[service] = s
	}
	return s
}

// hear takes in how attempts at an endpoint have ended in this tick.
func (w *Watcher) hear(now time.Duration, e *Endpoint) {
	s, n := w.logOf(e.Service), &e.outcomes
	if !s.heard { // now, and not when the tick ends, to be of the same time as what the endpoints have counted
		s.is = e.Service.Repeats()
	}
	if s.heard = true; n.at.Equal(w.at) { // this tick has been heard
		return
	}
	n.at = w.at
	t, refused := &e.Totals, e.Tally()
	below := e.Excused()
	is := counts{t.OK, t.FailSlow, t.FailFast + below, refused.Refused + refused.ByBreaker - min(refused.Diverted, refused.Refused), below, t.Retries, 0, 0}
	s.changes.hear(w.at, e)
	if !n.known {
		n.was = is
	}
	d := is.since(n.was)
	n.known, n.was = true, is
	n.ring[s.at].ok, n.ring[s.at].unsuccessful = uint32(d.ok), uint32(d.unsuccessful())
	if n.well += d.ok; d.unsuccessful() > 0 {
		n.well = 0
	}
	if s.tick.add(d); d.ok > 0 {
		s.hints.answered = w.at
	}
	if n.left {
		return
	}
	s.all++
	if n.out = d.ok == 0 && (n.out || d.silent+d.failed > 0); n.out {
		s.out++
	}
	for _, b := range e.Because(now) {
		if s.names == nil {
			s.names = map[string]uint64{}
		}
		s.names[strings.Join(b.Services, facts.Calls)] += b.Answers
	}
	var since counts
	called := false
	for i := range lately {
		c := n.ring[(s.at+lately-i)%lately]
		if called = called || c.ok > 0 || c.unsuccessful > 0; i <= s.run {
			since.add(counts{ok: uint64(c.ok), failed: uint64(c.unsuccessful)})
		}
	}
	a := e.Avoided(now)
	avoided := a.Share > .5 && tellable(&a) && (a.Fault == facts.FaultSlow || n.well < isWell)
	if avoided || since.unsuccessful() > since.ok {
		s.bad, s.worst, s.avoided = s.bad+1, e, s.avoided || avoided
	}
	if since.many(since.unsuccessful()) {
		s.hurt++
		if below := w.below(e.Name()); below != "" {
			if s.belows == nil {
				s.belows = map[string]uint64{}
			}
			s.belows[strings.Join(because.Services(below), facts.Calls)]++
		}
	}
	if avoided || called {
		s.pods++
	}
}

// judge finds out whom most failed answers name. One that names payments agrees with those that say that payments failed for
// its bank, if these are not few.
func (s *serviceLog) judge() {
	s.because, s.told = Agreed(s.names, fewLost), Agreed(s.belows, uint64(s.hurt+1)/2)
}

// Agreed returns what most names say, if at least so many do.
func Agreed(names map[string]uint64, least uint64) []string {
	var all, most uint64
	for _, n := range names {
		all += n
	}
	best := ""
	for name, own := range names {
		n := own
		for other, m := range names {
			if strings.HasPrefix(name, other+facts.Calls) && m <= 2*own {
				n += m
			}
		}
		if n > most || n == most && name > best {
			best, most = name, n
		}
	}
	if best == "" || most < least || 5*most < 4*all {
		return nil
	}
	return strings.Split(best, facts.Calls)
}

// tellServices ends a tick: it logs what has begun at the services, what has changed, and what is over.
func (w *Watcher) tellServices() {
	for service, s := range w.services {
		if !s.heard && w.Alone { // calls begin again after a pause
			*s = serviceLog{service: service, hints: s.hints}
			s.was = service.Repeats()
			continue
		}
		if !s.heard { // this process does not use the service any more
			delete(w.services, service)
			continue
		}
		s.judge()
		s.tick.again = max(s.tick.again, s.is.Again-s.was.Again) // retries, where the calls are not those of a group
		s.tick.passed, s.tick.queued, s.was = s.is.Passed-s.was.Passed, s.is.Queued-s.was.Queued, s.is
		s.next(w)
		s.changes.tell(w, service.Name())
		w.tellMisfit(s)
		s.at = (s.at + 1) % lately
		s.heard, s.tick, s.all, s.pods, s.bad, s.hurt, s.out, s.worst, s.avoided = false, counts{}, 0, 0, 0, 0, 0, nil, false
		clear(s.names)
		clear(s.belows)
	}
}

func (s *serviceLog) next(w *Watcher) {
	if s.awaited && s.out == 0 && s.all > 0 {
		s.awaited = false
		w.log(slog.LevelInfo, s.service.Name()+" has all its pods back", slog.String("service", s.service.Name()), slog.Int("pods", s.all))
	}
	calm := heals
	if w.at.Sub(s.ended) < soon {
		calm = flaps
	}
	fails := s.tick.many(s.tick.silent + s.tick.failed + s.tick.refused() + s.tick.queued)
	switch bad := fails || s.avoided && !s.whole; {
	case bad && s.run == 0:
		if !fails && w.at.Sub(s.ended) < soon { // pods that come back step by step
			return
		}
		next := &episode{began: w.before, last: w.at}
		if s.episode != nil { // until more is known, it is most likely the same as before
			next.trouble = s.trouble
		}
		s.episode, s.whole = next, false
	case s.run == 0:
		return
	case bad:
		s.healed, s.last = 0, w.at
	case s.tick.ok > 0:
		s.healed++
	}
	s.run++
	s.sum.add(s.tick)
	s.recent.add(s.tick)
	if s.healed == 0 {
		s.cost = s.sum
	}
	s.whole = s.whole || fails && 2*s.hurt > s.pods
	is := s.what()
	if is.like(&s.trouble) {
		s.other = 0
	} else if s.healed == 0 || is.reach == somePods {
		s.other++
	}
	switch {
	case s.healed >= calm, w.at.Sub(s.last) >= Abandoned:
		s.over(w)
	case s.said == 0 && (s.healed > 0 || !s.tellable(w, &is) || !w.troubles.Allow()):
	case s.said == 0, s.other >= changes && s.said < mostSaid, s.other >= begins && is.excuses(&s.trouble):
		s.said, s.trouble, s.other, s.awaited = s.said+1, is, 0, false
		s.tell(w)
		s.recent = counts{}
	}
}

// tellable reports whether people should know of trouble of which the log has not told yet.
func (s *serviceLog) tellable(w *Watcher, is *trouble) bool {
	least := begins
	if is.because == nil && (is.below || s.recent.silent > 0) {
		least = doubts
	}
	lost := s.sum.lost() + s.sum.queued
	return s.run >= least && lost >= fewLost && s.sum.many(lost) || s.run >= lasts && s.avoided && w.at.Sub(s.ended) >= soon
}

func (s *serviceLog) tell(w *Watcher) {
	names := s.trouble.because
	s.service.Cause.Store(&names)
	w.log(slog.LevelWarn, s.sentence(w, &s.recent), append(s.attrs(&s.recent), slog.Int("pods", s.pods), slog.Int("bad", s.bad))...)
}

func (s *serviceLog) over(w *Watcher) {
	if s.run = 0; s.said == 0 {
		return
	}
	s.ended = w.at
	s.service.Cause.Store(nil)
	what := " answers again. From "
	if s.healed == 0 {
		what = " has not been called for a minute. From "
	}
	text := s.service.Name() + what + s.began.Format(timeOfDay) + " to " + s.last.Format(timeOfDay) + " " + lostCalls(&s.cost)
	if s.awaited = s.healed > 0 && !s.trouble.below && s.out > 0; s.awaited {
		text += fmt.Sprintf(". No answer yet from %d of %d pods", s.out, s.all)
	}
	w.log(slog.LevelInfo, text, append(s.attrs(&s.cost), slog.Duration("after", s.last.Sub(s.began).Round(time.Second)))...)
}

func (s *serviceLog) attrs(c *counts) []slog.Attr {
	all := []slog.Attr{slog.String("service", s.service.Name()), slog.Uint64("failures", c.lost()), slog.Uint64("refused", c.refused()), slog.Uint64("silent", c.silent)}
	if c.queued > 0 {
		all = append(all, slog.Uint64("waited", c.queued))
	}
	if s.trouble.below && len(s.trouble.because) > 0 {
		all = append(all, slog.String("because", strings.Join(s.trouble.because, facts.Calls)))
	}
	return all
}

// Trouble is what the log says of a service whose calls fail.
type Trouble struct {
	Service string `json:"service"`
	Says    string `json:"says"` // a sentence or two for people
}

// Below returns for which service the calls of this process fail now, as package because writes it. Those that call this process
// need to know that: it may give them no answer while it waits.
func (w *Watcher) Below() (word string) {
	var worst *serviceLog
	for _, s := range w.services {
		if s.run < begins || !s.whole {
			continue
		}
		if lost := s.sum.lost(); lost >= fewLost && s.sum.many(lost) && (worst == nil || lost > worst.sum.lost()) {
			worst = s
		}
	}
	if worst == nil {
		return ""
	}
	is := worst.what()
	for _, name := range slices.Backward(append([]string{worst.service.Name()}, is.because...)) {
		word = because.Say([]because.Cause{{Service: name, Below: word}})
	}
	return word
}

// Troubles returns what is wrong now, by the names of the services.
func (w *Watcher) Troubles() (all []Trouble) {
	for service, s := range w.services {
		if s.run > 0 && s.said > 0 {
			all = append(all, Trouble{service.Name(), printable.Of(s.sentence(w, &s.sum))})
		}
	}
	slices.SortFunc(all, func(a, b Trouble) int { return strings.Compare(a.Service, b.Service) })
	return all
}
