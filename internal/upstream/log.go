package upstream

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// MaxDecisions is the number of decisions that a Log keeps.
const MaxDecisions = 256

// Log keeps the last decisions about a service. It is safe for concurrent use. A nil Log keeps
// nothing.
type Log struct {
	mu    sync.Mutex
	kept  []model.Decision // a ring once it is full
	count int              // of all decisions so far
}

// Add adds a decision. If there are too many, it drops the oldest.
func (l *Log) Add(d model.Decision) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.repeats(d) {
		return
	}
	if len(l.kept) < MaxDecisions {
		l.kept = append(l.kept, d)
	} else {
		l.kept[l.count%MaxDecisions] = d
	}
	l.count++
}

// repeats reports whether d duplicates the last decision. This happens when throttling ends,
// because the breaker then also reports that it is closed.
func (l *Log) repeats(d model.Decision) bool {
	if l.count == 0 {
		return false
	}
	last := l.kept[(l.count-1)%MaxDecisions]
	last.At = d.At
	return last == d
}

// Decisions returns the decisions in the log, the oldest first.
func (l *Log) Decisions() []model.Decision {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.kept) < MaxDecisions {
		return slices.Clone(l.kept)
	}
	oldest := l.count % MaxDecisions
	return slices.Concat(l.kept[oldest:], l.kept[:oldest])
}

// inForce returns a Decision that describes the restrictions of the advice.
func inForce(endpoint string, is *model.Advice) model.Decision {
	d := model.Decision{At: time.Now(), Endpoint: endpoint, Source: is.Source, State: "closed", AdmitRatio: is.AdmitRatio.Float(), Retries: is.RetryMode()}
	if is.Outage.Down() {
		d.AdmitRatio = is.OutageAdmitRatio().Float()
		d.Retries = inspect.RetryNone
		d.SharedBreaker = true
	}
	switch {
	case d.AdmitRatio == 0:
		d.State = "open"
	case d.AdmitRatio < 1:
		d.State = "dimmed"
	}
	return d
}

// ejectionDecision returns the Decision that records the start or the end of an endpoint's ejection
// by the cluster, or false if the change of advice is neither.
func ejectionDecision(endpoint string, was, is *model.Advice) (model.Decision, bool) {
	if (is.Eject > 0) == (was.Eject > 0) {
		return model.Decision{}, false
	}
	d := inForce(endpoint, is)
	now := clock.Now()
	a := is.Ejected(now)
	if a.Share > 0 {
		d.Source = a.Source
		d.Evidence = a.Evidence
		d.Age = a.Age
	} else {
		a = was.Ejected(now)
		a.Share = 0
	}
	d.Ejection = &a
	return d, true
}

// skipLog reports whether a change of advice only restricts retries to an ejected endpoint, and so
// is not worth logging. The few probes that still go there are weak evidence about retries, and
// could flip the retry mode with every other probe for hours. Restrictions that remain when the
// ejection ends are logged then.
func skipLog(was, is *model.Advice) bool {
	restrictsEjected := is.Eject > 0 && is.Mode != inspect.RetryAll
	unthrottled := was.AdmitRatio == model.AdmitAll && is.AdmitRatio == model.AdmitAll
	return restrictsEjected && unthrottled && sameOverrides(was, is)
}

// sameOverrides reports whether a change of advice leaves all that operators have set as it was.
func sameOverrides(was, is *model.Advice) bool {
	return is.Override == was.Override && is.RetriesOff == was.RetriesOff && is.Routing == was.Routing
}

// decision returns the Decision that a change of advice amounts to, or false if it changes
// nothing for callers.
func decision(endpoint string, was, is *model.Advice) (model.Decision, bool) {
	// An informational admit ratio follows the concurrency limit, which changes constantly.
	followsLimit := is.Advisory && was.Advisory && max(is.AdmitRatio, was.AdmitRatio) < model.AdmitAll
	sameAdmission := is.AdmitRatio == was.AdmitRatio || followsLimit
	if is.Outage.Down() || was.Outage.Down() {
		sameAdmission = is.Outage.State == was.Outage.State && is.OutageAdmitRatio() == was.OutageAdmitRatio()
	}
	sameRestrictions := sameAdmission && is.Mode == was.Mode
	if sameRestrictions && is.Source == was.Source && sameOverrides(was, is) {
		return model.Decision{}, false
	}
	d := inForce(endpoint, is)
	d.Override = cmp.Or(is.Override, is.RetriesOff)
	d.Routing = is.Routing
	if is.InForce() {
		d.Evidence = is.Evidence
		d.Age = max(clock.Now()-is.AsOf, 0)
	}
	return d, true
}
