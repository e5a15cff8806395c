package monitor

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// This file decides whether a shortage of CPU in this process explains the failing calls to a service. A
// shortage causes timeouts at any service and pod, but not their errors. On a busy host some scheduling
// delay accompanies every fault, so its presence alone proves nothing.

const (
	// maxExplainedLead is for how many ticks timeouts are still put down to a shortage that has ended.
	maxExplainedLead = 12
	// maxUnexplainedLead is for how many ticks a shortage must last to replace a service as the culprit.
	maxUnexplainedLead = 40

	// symptomsLast is for how long a scheduling delay, or the latency at another service, is evidence at least.
	// Timeouts come after the delay that has caused them.
	symptomsLast = 2 * time.Second
)

// starvation weighs the ticks whose timeouts a shortage explains against the others, so that a delay near the
// threshold does not keep changing the culprit. Ticks without timeouts change nothing, because the breakers
// that a shortage has opened stay open for a while.
type starvation struct {
	lead  int       // the explained ticks less the others, within the limits above
	since time.Time // when the shortage began to explain them; zero while the others lead
}

// starved reports whether the shortage is the culprit.
func (v *starvation) starved() bool { return v.lead > 0 }

func (v *starvation) addExplained(start time.Time) {
	v.lead = min(v.lead+1, maxExplainedLead)
	if v.since.IsZero() {
		v.since = start
	}
}

func (v *starvation) addUnexplained() {
	v.lead = max(v.lead-1, -maxUnexplainedLead)
	if v.lead < 0 {
		v.since = time.Time{}
	}
}

// symptoms is what the recent calls to a service show of a shortage. Healthy services have it too.
type symptoms struct {
	succeededAt        time.Time
	tick               upstream.Slowest
	unanswered, excess peak // of the recent ticks
	delay              peak // the scheduling delay
}

// peak is the highest value of a duration in the current and the previous period of symptomsLast.
type peak struct {
	current, previous time.Duration
	from              time.Time // the start of the current period
}

func (p *peak) add(now time.Time, d time.Duration) {
	switch age := now.Sub(p.from); {
	case age >= 2*symptomsLast:
		*p = peak{from: now}
	case age >= symptomsLast:
		*p = peak{previous: p.current, from: now}
	}
	p.current = max(p.current, d)
}

func (p *peak) value() time.Duration { return max(p.current, p.previous) }

// add takes the slowest attempts and the number of successes of one tick.
func (y *symptoms) add(now time.Time, slowest upstream.Slowest, ok uint64) {
	y.tick = slowest
	y.unanswered.add(now, slowest.Unanswered)
	y.excess.add(now, slowest.Excess)
	if ok > 0 {
		y.succeededAt = now
	}
}

// followStarvation takes the status of one tick.
func (s *Service) followStarvation(w *Watcher, st *inspect.Service) {
	s.symptoms.delay.add(w.at, st.SchedulingDelay)
	v := &s.finding.starvation
	timeouts := s.tick.timedOut + s.tick.late
	// An attempt that had little time counts as no timeout, although its call fails.
	cutShort := s.symptoms.tick.Unanswered > 0 && s.tick.calls.Failed > 2*max(s.tick.calls.Rejected, s.tick.calls.Waited)
	// Attempts can hang or wait before any has failed. Calls that wait for a quota leave the endpoints healthy.
	pending := s.finding.faultAt.IsZero() && st.Cause != ""
	switch {
	case s.tick.failed > timeouts, st.Cause == inspect.CauseThrottling:
		*v = starvation{lead: min(v.lead, 0)}
	case timeouts == 0 && !cutShort && !pending:
	case s.shortageExplains(w, st):
		v.addExplained(w.before)
	default:
		v.addUnexplained()
	}
}

// shortageExplains reports whether the scheduling delay is a large part of the time that the attempts of this
// tick had, and the other services of the process suffer too.
func (s *Service) shortageExplains(w *Watcher, st *inspect.Service) bool {
	delay := s.symptoms.delay.value()
	if delay == 0 {
		return false
	}
	had := cmp.Or(s.symptoms.tick.Unanswered, s.callerTimeout())
	if !procpause.Explains(delay, had) {
		return false
	}
	if st.Cause == inspect.CauseUnresponsive || st.Culprit.Kind == inspect.CulpritDependency {
		// A lesser delay lets some responses through, and makes no service blame its dependency.
		if procpause.LatencyOf(delay) < s.callerTimeout() {
			return false
		}
	}
	return w.othersSuffer(s, delay, had)
}

// callerTimeout returns the usual time that the attempts at the service have.
func (s *Service) callerTimeout() (longest time.Duration) {
	for _, e := range s.Endpoints() {
		longest = max(longest, e.CallerTimeout())
	}
	return longest
}

// othersSuffer reports whether the scheduling delay shows at the services other than s, whose attempts had the
// given time. It is also true if no other has responded recently, because the delay alone must then decide.
func (w *Watcher) othersSuffer(s *Service, delay, had time.Duration) bool {
	var responds, suffers bool
	for _, other := range w.services {
		if other == s {
			continue
		}
		y := &other.symptoms
		if !procpause.Explains(delay, y.unanswered.value()) {
			return false // It hangs by itself, and may have used up the time of the requests.
		}
		responds = responds || w.at.Sub(y.succeededAt) <= symptomsLast
		suffers = suffers || procpause.IsLargePart(y.excess.value(), had)
	}
	return suffers || !responds
}
