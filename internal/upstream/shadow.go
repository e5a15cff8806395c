package upstream

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// A process in shadow mode receives the cluster's advice but decides by itself, as it would without
// a cluster. For each attempt it computes whether the advice would have admitted it, with the same
// code that enforces advice, and compares that with the outcome. This shows which refusals would
// have been wrong.
//
// Its reports include only the attempts that the advice would have admitted. To the aggregators it
// looks like a member that follows them, so admission control needs no knowledge of shadow mode. In
// particular, their verdicts do not wait for an effect that shadow mode prevents: a few successful
// probes end a restriction, as they do when all members follow the advice.

// ShadowBy is the set of sources that have turned shadow mode on for a service. Shadow mode stays
// on until all of them have turned it off.
type ShadowBy uint32

// The sources that can turn shadow mode on.
const (
	ShadowBySwitch   ShadowBy = 1 << iota // the program's or the environment's switch
	ShadowByOverride                      // an operator's override
	ShadowByCluster                       // the configuration of the cluster's member
	shadowByGroup                         // the configuration of an open group; see Service.derive
)

// Shadow turns shadow mode on or off for the service. It takes effect at once.
func (s *Service) Shadow(by ShadowBy, on bool) {
	was := s.markShadow(by, on)
	if (was != 0) != (s.InShadow() != 0) {
		s.republish()
	}
}

// markShadow records whether a source wants shadow mode, and returns the previous sources.
func (s *Service) markShadow(by ShadowBy, on bool) ShadowBy {
	if on {
		return ShadowBy(s.shadow.Or(uint32(by)))
	}
	return ShadowBy(s.shadow.And(^uint32(by)))
}

// republish applies a change of shadow mode to all endpoints.
func (s *Service) republish() {
	for _, e := range s.Endpoints() {
		e.republish()
	}
}

// Standalone is the advice of a process that decides by itself. Its concurrency limits handle
// overload, so its breakers open only if almost no attempt succeeds.
var Standalone = model.Advice{AdmitRatio: model.AdmitAll, Advisory: true, RecentlyCoordinated: true}

// shadowAdvice returns the advice in force in shadow mode, given the cluster's advice.
func shadowAdvice(given *model.Advice) *model.Advice {
	a := Standalone
	a.Shadow = given
	a.Counts = given.Counts
	return &a
}

// InShadow returns the sources that have turned shadow mode on, or 0 if it is off.
func (s *Service) InShadow() ShadowBy { return ShadowBy(s.shadow.Load()) }

// SetWatchOnly turns on the shadow mode of a process without a cluster. Its concurrency limits then count
// which attempts they would reject, and restrict nothing. Call it before the service is in use.
func (s *Service) SetWatchOnly() { s.watchOnly = true }

// WatchOnly reports whether SetWatchOnly has been called.
func (s *Service) WatchOnly() bool { return s.watchOnly }

// WatchOnly reports whether the endpoint's service is watch-only; see Service.SetWatchOnly.
func (e *Endpoint) WatchOnly() bool { return e != nil && e.service.watchOnly }

// WouldReject reports whether the concurrency limit of a watch-only endpoint would have rejected
// calls recently.
func (e *Endpoint) WouldReject(now time.Duration) bool {
	return e != nil && e.limiter.State(now).AdmitRatio < 1
}

// SendWouldReject is SendClassed for an attempt that the concurrency limit would have rejected.
func (e *Endpoint) SendWouldReject(a *model.Advice, c inspect.Class, timeout time.Duration, n int, spread uint32) Attempt {
	if e == nil {
		return Attempt{timeout: timeout}
	}
	at := Attempt{endpoint: e, counts: e.countsOf(a).shard(spread), timeout: timeout}
	at.as.retry = n > 1
	at.as.spared = int8(criticality.Of(c)) + 1
	if n == 1 {
		e.CountClass(c, spread)
		e.CountDemand(spread)
	}
	return at
}

// wouldRefuse reports whether the cluster's advice, given, would have refused an attempt that is
// being sent. spread is as for CountDemand.
func (e *Endpoint) wouldRefuse(given *model.Advice, c inspect.Class, retry bool, spread uint32) bool {
	if retry {
		return !given.AllowsRetries()
	}
	// This approximates the probe share of a member that has a call in every tick.
	if given.Outage.State == model.Failing {
		return !e.Admit(given.Outage.ProbeChance, e.tally().draw(spread))
	}
	would := given.AdmitRatioOf(c)
	return !given.Advisory && would < model.AdmitAll && !e.Admit(would, e.tally().draw(spread))
}

// countWouldRefuse counts the outcome of an attempt that would have been refused.
func (e *Endpoint) countWouldRefuse(c inspect.Class, retry bool, o model.Outcome) {
	t := &e.tally().wouldRefuse
	if retry {
		t = &e.tally().wouldHold
	}
	switch {
	case !o.Counts():
		return
	case o == model.Success:
		t.ok.Add(1)
	default:
		t.failed.Add(1)
	}
	if retry {
		return
	}
	e.countWouldRefuseClass(c)
	if e.service.wouldSpillOver(e) {
		e.tally().wouldDivert.Add(1)
	}
}

// countLocalSpillover compares a first attempt that this process refused, and that another endpoint
// can take, with what the cluster's advice would have done: send it here, or lose it. Nothing is
// counted unless the advice is binding, because otherwise the local breakers decide in both modes.
func (e *Endpoint) countLocalSpillover(given *model.Advice, c inspect.Class, spread uint32) {
	if !given.ReplacesBreaker() || !e.service.canSpillOver(e, func(o *Endpoint) *model.Advice {
		if o.Breaker() != "closed" {
			return nil
		}
		return o.Advice()
	}) {
		return
	}
	switch {
	case !e.wouldRefuse(given, c, false, spread):
		e.tally().wouldSend.Add(1)
	case !e.service.wouldSpillOver(e):
		e.tally().wouldLose.Add(1)
	}
}

// wouldSpillOver reports whether, under the cluster's advice, another endpoint would have accepted
// a call that was refused at preferred.
func (s *Service) wouldSpillOver(preferred *Endpoint) bool {
	return s.canSpillOver(preferred, func(e *Endpoint) *model.Advice {
		if a := e.Advice().Advised(); a.AdmitRatio == model.AdmitAll && a.Mode != inspect.RetryNone {
			return a
		}
		return nil
	})
}

// canSpillOver reports whether an endpoint other than preferred has capacity for a call. by returns
// the advice under which an endpoint accepts spillover, or nil if it accepts none.
func (s *Service) canSpillOver(preferred *Endpoint, by func(*Endpoint) *model.Advice) bool {
	preferred.mu.Lock()
	// The time of the last tick is also correct in the simulator, unlike the clock.
	now := cmp.Or(preferred.history.latest.at, clock.Now())
	preferred.mu.Unlock()
	for _, e := range s.Endpoints() {
		if e == preferred {
			continue
		}
		if a := by(e); a != nil && e.HasCapacity(now, a, Request{Class: inspect.Critical}) {
			return true
		}
	}
	return false
}
