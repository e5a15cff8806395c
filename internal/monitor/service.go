package monitor

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// The log is read by people who want to know what broke, since when, and whom to wake. So a service whose calls fail has one
// line when that begins, another one if it becomes something else or the first pod is back, and one when it is over, whoever decides
// about the calls and however many pods there are. The lines about single endpoints are for level debug.

const (
	lately       = 8                      // ticks by which a pod is judged, or those since it began
	fewLost      = 3                      // calls that must have failed
	someLost     = .1                     // and the share of all of them
	begins       = 4                      // ticks for which that must be so
	doubts       = 7                      // the same if another service may be to blame, and nobody has named it yet
	lasts        = 60                     // ticks for which calls must avoid single pods, if no calls fail: one that restarts is soon back
	isWell       = 8                      // attempts in a row that must succeed at a pod that calls avoid because it failed: the verdict is old
	heals        = 6                      // ticks with calls, in which hardly any fails, after which it is over
	flaps        = 40                     // the same if it had been over before
	statusMaxAge = 100 * time.Millisecond // less than a tick; see Service.status
	soon         = 2 * time.Minute
	changes      = 20 // ticks for which something else must be wrong before the log says so
	mostSaid     = 3  // lines about one trouble, before the last one
)

// counts are the outcomes of the attempts and of the calls in some period. Attempts tell early that
// something is wrong, and where. Calls tell what that means for callers.
type counts struct {
	ok, silent, failed, unsent uint64 // attempts that succeeded, timed out, failed otherwise, or were rejected
	below                      uint64 // of failed, those that failed because of a downstream dependency
	calls                      model.CallCounts
}

func (c *counts) add(d counts) {
	c.ok, c.silent, c.failed, c.unsent, c.below = c.ok+d.ok, c.silent+d.silent, c.failed+d.failed, c.unsent+d.unsent, c.below+d.below
	c.calls.Add(d.calls)
}

// unsuccessful returns how many attempts have failed or were rejected.
func (c *counts) unsuccessful() uint64 { return c.silent + c.failed + c.unsent }

// affected returns how many calls have failed or waited. While no attempt succeeds it is at least the
// number of failed attempts, since their calls may go on retrying for a long time.
func (c *counts) affected() uint64 {
	n := c.calls.Failed + c.calls.Waited
	if c.ok == 0 {
		return max(n, c.silent+c.failed)
	}
	return n
}

// many reports whether n of the attempts or calls that did not succeed are so many that somebody should look.
func (c *counts) many(n uint64) bool { return n > 0 && float64(n) >= someLost*float64(c.ok+n) }

// Service is a service that the process uses, with what a Watcher remembers of it. Its endpoints share it.
type Service struct {
	*upstream.Service
	changes  *podChanges      // nil unless it has pods
	logged   model.CallCounts // the cumulative calls that the log has accounted for
	answered bool             // an attempt at any endpoint has ever succeeded

	succeeded uint64 // calls that have succeeded in this tick
	ok        uint64 // attempts that have succeeded in this tick
	all, pods int    // endpoints in use, and those that were called lately

	listed, heard              bool // in Watcher.services, and in this tick
	whole                      bool // the trouble is not only that of a few pods
	saidUnanswered, saidMisfit bool // the log says each thing about the AttemptTimeout once

	calls, callsBefore model.CallCounts // cumulative, as of this tick and of the one before
	callsTick          uint16
	callsKnown         bool

	*ailment // nil while all is well
}

// countCalls returns the cumulative calls to the service as of the previous tick and of this one.
func (s *Service) countCalls(tick uint16, now time.Duration) (before, calls model.CallCounts) {
	calls = s.Calls(now)
	if !s.callsKnown {
		s.calls = calls
	}
	if !s.callsKnown || s.callsTick != tick {
		s.callsBefore = s.calls
	}
	s.calls, s.callsTick, s.callsKnown = calls, tick, true
	return s.callsBefore, calls
}

// status returns the status of a service at which something is wrong. It is computed about once a tick,
// however many endpoints are unhealthy.
func (s *Service) status(now time.Duration) *model.ServiceStatus {
	x := s.ails()
	if x.current == nil || now-x.currentAt >= statusMaxAge {
		x.current, x.currentAt = new(s.Status(now)), now
	}
	return x.current
}

// ailment is what a Watcher knows of a service while something goes wrong there, and for a while after that.
type ailment struct {
	census
	because []string  // the services that most failed answers name
	below   []string  // those that most of the hurt pods name
	awaited bool      // the log has said that calls succeed again, but that some pods are still out
	ended   time.Time // of the trouble before, if the log had told of it
	warned  time.Time // when the log last had a warning about one of its endpoints
	run     int       // ticks since the trouble began; 0 while there is none
	episode

	current   *model.ServiceStatus // see Service.status
	currentAt time.Duration
}

// census is what has gone wrong at the endpoints of a service in one tick.
type census struct {
	tick    counts
	spilled bool              // calls succeed, but only at endpoints that this process does not prefer
	bad     int               // pods
	out     int               // those in use that have not answered since they failed
	hurt    int               // those at which many calls fail, such as all those of one route
	avoided bool              // first attempts avoid some of the bad pods
	worst   *Endpoint         // one of the bad pods
	names   map[string]uint64 // how many failed answers have named which services lately
	belows  map[string]uint64 // how many of the hurt pods say for which services their own calls fail
}

// episode is a time in which something is wrong with a service.
type episode struct {
	trouble     trouble
	healed      int // ticks at its end in which all was well
	other       int // ticks for which something else has been wrong
	said        int // lines about it
	began, last time.Time
	sum, recent counts // since it began, and since the log has told something
	cost        counts // from began to last
}

// ails returns the ailment of the service, which has one at least until the next tick.
func (s *Service) ails() *ailment {
	if s.ailment == nil {
		s.ailment = &ailment{census: census{names: map[string]uint64{}, belows: map[string]uint64{}}}
	}
	return s.ailment
}

// told reports whether the log has said what is wrong with the service, and not yet that it is over.
func (s *Service) told() bool { return s.ailment != nil && s.run > 0 && s.said > 0 }

// warns reports whether a line about an endpoint is a warning. There is one for all endpoints of a service, and none while the log
// tells what is wrong with the service, or soon after that.
func (s *Service) warns(now time.Time) bool {
	if x := s.ails(); s.told() || now.Sub(x.ended) < soon || now.Sub(x.warned) < soon {
		return false
	}
	s.warned = now
	return true
}

// Agreed returns what most names say, if at least so many do. One that names payments agrees with those that say that payments
// failed for its bank, if these are not few.
func Agreed(names map[string]uint64, least uint64) []string {
	var all, most uint64
	for _, n := range names {
		all += n
	}
	best := ""
	for name, own := range names {
		n := own
		for other, m := range names {
			if strings.HasPrefix(name, other+model.Calls) && m <= 2*own {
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
	return strings.Split(best, model.Calls)
}

// tellServices ends a tick: it logs what has begun at the services, what has changed, and what is over.
func (w *Watcher) tellServices() {
	for _, s := range w.services {
		if !s.heard { // this process does not use the service any more, or calls begin again after a pause
			*s = Service{Service: s.Service, answered: s.answered, saidUnanswered: s.saidUnanswered, saidMisfit: s.saidMisfit, calls: s.calls, callsKnown: s.callsKnown}
			continue
		}
		if s.ailment != nil {
			s.next(w)
			s.forget(w.at)
		}
		s.changes.tell(w, s.Name())
		w.tellMisfit(s)
		s.heard, s.ok, s.all, s.pods = false, 0, 0, 0
	}
	w.services = slices.DeleteFunc(w.services, func(s *Service) bool { return !s.listed })
}

// forget forgets the census, and the whole ailment if that is of no use any more.
func (s *Service) forget(now time.Time) {
	clear(s.names)
	clear(s.belows)
	s.census = census{names: s.names, belows: s.belows}
	if s.run == 0 && !s.awaited && now.Sub(s.ended) >= soon && now.Sub(s.warned) >= soon {
		s.ailment = nil
	}
}

// next takes the story of a service one tick further.
func (s *Service) next(w *Watcher) {
	s.because, s.below = Agreed(s.names, fewLost), Agreed(s.belows, uint64(s.hurt+1)/2)
	status := s.status(clock.Now())
	s.tick.ok, s.tick.calls.Succeeded, s.spilled = s.ok, s.succeeded, spilled(status)
	if s.awaited && s.out == 0 && s.all > 0 {
		s.awaited = false
		w.log(slog.LevelInfo, s.Name()+": all pods have recovered", slog.String("service", s.Name()), slog.Int("pods", s.all))
	}
	calm := heals
	if w.at.Sub(s.ended) < soon {
		calm = flaps
	}
	fails := s.spilled || s.tick.many(max(s.tick.silent+s.tick.failed+s.tick.calls.Rejected, s.tick.calls.Failed)+s.tick.calls.Waited)
	switch bad := fails || s.avoided && (s.run == 0 || !s.whole); {
	case bad && s.run == 0:
		if !fails && w.at.Sub(s.ended) < soon { // pods that come back step by step
			return
		}
		s.episode, s.whole = episode{began: w.before, last: w.at}, false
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

// spilled reports whether calls succeed only because they go to endpoints that this process does not prefer.
func spilled(st *model.ServiceStatus) bool {
	return st.FailedOver && !slices.ContainsFunc(st.Endpoints, func(e model.EndpointStatus) bool { return !e.Spare && e.Serving && e.Cause == "" })
}

// tellable reports whether people should know of trouble of which the log has not told yet.
func (s *Service) tellable(w *Watcher, is *trouble) bool {
	least := begins
	if is.because == nil && (is.below || s.recent.silent > 0) {
		least = doubts
	}
	lost := s.sum.affected()
	return s.run >= least && (lost >= fewLost && s.sum.many(lost) || s.spilled) || s.run >= lasts && s.avoided && w.at.Sub(s.ended) >= soon
}

func (s *Service) tell(w *Watcher) {
	names := s.trouble.because
	s.Cause.Store(&names)
	st := s.status(clock.Now())
	w.log(slog.LevelWarn, s.sentence(w, &s.recent), append(s.attrs(&s.recent), slog.Int("pods", s.pods), slog.Int("bad", s.bad),
		slog.String("impact", string(st.Impact)), slog.String("cause", string(st.Cause)), slog.String("decided_by", st.DecidedBy.String()))...)
}

func (s *Service) over(w *Watcher) {
	if s.run = 0; s.said == 0 {
		return
	}
	s.ended = w.at
	s.Cause.Store(nil)
	what := " has recovered. From "
	if s.healed == 0 {
		what = " has not been called for a minute. From "
	}
	text := s.Name() + what + s.began.Format(timeOfDay) + " to " + s.last.Format(timeOfDay) + " " + lostCalls(&s.cost.calls)
	if s.awaited = s.healed > 0 && !s.trouble.below && s.out > 0; s.awaited {
		text += fmt.Sprintf(". No response yet from %d of %d pods", s.out, s.all)
	}
	w.log(slog.LevelInfo, text, append(s.attrs(&s.cost), slog.Duration("after", s.last.Sub(s.began).Round(time.Second)))...)
}

func (s *Service) attrs(c *counts) []slog.Attr {
	all := []slog.Attr{slog.String("service", s.Name()), slog.Uint64("failures", c.calls.Failed), slog.Uint64("refused", c.calls.Rejected), slog.Uint64("silent", c.silent)}
	if c.calls.Waited > 0 {
		all = append(all, slog.Uint64("waited", c.calls.Waited))
	}
	if s.trouble.below && len(s.trouble.because) > 0 {
		all = append(all, slog.String("because", strings.Join(s.trouble.because, model.Calls)))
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
	var worst *Service
	for _, s := range w.services {
		if s.ailment == nil || s.run < begins || !s.whole {
			continue
		}
		if lost := s.sum.affected(); lost >= fewLost && s.sum.many(lost) && (worst == nil || lost > worst.sum.affected()) {
			worst = s
		}
	}
	if worst == nil {
		return ""
	}
	is := worst.what()
	for _, name := range slices.Backward(append([]string{worst.Name()}, is.because...)) {
		word = causechain.Say([]causechain.Cause{{Service: name, Below: word}})
	}
	return word
}

// Troubles returns what is wrong now, by the names of the services.
func (w *Watcher) Troubles() (all []Trouble) {
	for _, s := range w.services {
		if s.told() {
			all = append(all, Trouble{s.Name(), textutil.Printable(s.sentence(w, &s.sum))})
		}
	}
	slices.SortFunc(all, func(a, b Trouble) int { return strings.Compare(a.Service, b.Service) })
	return all
}
