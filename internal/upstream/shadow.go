package upstream

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// A process in shadow mode hears what the cluster advises but decides by itself, as without a cluster. For each
// attempt it works out whether the cluster would have let it go, by the same code that decides when it follows, and
// compares that with how the attempt ended. So it knows which refusals would have been wrong.
//
// Its reports hold only the attempts that it would have sent. To the stewards it looks like a member
// that follows them, and no part of the law has to know of shadow mode. In particular, what they
// decide does not wait for an effect that shadow mode prevents: a few probes that succeed end a
// restriction, as they do when everybody follows.

// ShadowBy is who has turned shadow mode on for a service. It stays on until everybody has turned it
// off who has turned it on.
type ShadowBy uint32

// Those who can turn shadow mode on.
const (
	ShadowBySwitch  ShadowBy = 1 << iota // the program's or the environment's switch
	ShadowByOrder                        // an operator's order
	ShadowByCluster                      // the configuration of the cluster's member
	ShadowByService                      // the configuration of the service
)

// Shadow turns shadow mode on or off for the service. It takes effect at once.
func (s *Service) Shadow(by ShadowBy, on bool) {
	var was uint32
	if on {
		was = s.shadow.Or(uint32(by))
	} else {
		was = s.shadow.And(^uint32(by))
	}
	if (was != 0) != (s.InShadow() != 0) {
		for _, e := range s.Endpoints() {
			e.renew()
		}
	}
}

// Alone is the advice of a process for itself. Its windows see to it that calls are answered in time, so its breakers open only
// where hardly anything succeeds.
var Alone = model.Advice{Phi: model.PhiFull, Told: true, Lately: true}

// alone returns the advice in force in shadow mode while the cluster gives other advice.
func alone(given *model.Advice) *model.Advice {
	a := Alone
	a.Shadow, a.Counts = given, given.Counts
	return &a
}

// InShadow returns who has turned shadow mode on, or 0 if it is off.
func (s *Service) InShadow() ShadowBy { return ShadowBy(s.shadow.Load()) }

// SetWatchOnly turns on the shadow mode of a process without a cluster. Its concurrency limits then count
// which attempts they would reject, and restrict nothing. Call it before the service is in use.
func (s *Service) SetWatchOnly() { s.watchOnly = true }

// WatchOnly reports whether SetWatchOnly has been called.
func (s *Service) WatchOnly() bool { return s.watchOnly }

// WatchOnly reports whether the service of the endpoint only watches.
func (e *Endpoint) WatchOnly() bool { return e != nil && e.service.watchOnly }

// WouldReject reports whether the concurrency limit of an endpoint that only watches would have rejected calls lately.
func (e *Endpoint) WouldReject(now time.Duration) bool {
	return e != nil && e.window.State(now).AdmitRatio < 1
}

// SendSpared is SendClassed for an attempt that the concurrency limit would have rejected.
func (e *Endpoint) SendSpared(a *model.Advice, c criticality.Class, timeout time.Duration, n int, spread uint32) Attempt {
	if e == nil {
		return Attempt{timeout: timeout}
	}
	at := Attempt{endpoint: e, counts: e.countsOf(a).shard(spread), timeout: timeout}
	if at.as.retry, at.as.spared = n > 1, int8(criticality.Of(c))+1; n == 1 {
		e.Classed(c, spread)
		e.Wanted(spread)
	}
	return at
}

// spares reports whether an attempt that is sent would not have been sent if this process followed what the cluster advises.
// spread is the same as for Wanted.
func (e *Endpoint) spares(given *model.Advice, c criticality.Class, retry bool, spread uint32) bool {
	if retry {
		return !given.Retries()
	}
	if given.Outage.State == model.Failing { // close to the share of a member with a call in each tick
		return !e.Admit(given.Outage.ProbeChance, e.tally().draw(spread))
	}
	would := given.Lets(c)
	return !given.Told && would < model.PhiFull && !e.Admit(would, e.tally().draw(spread))
}

// spared counts an attempt that would not have been sent, once it has ended.
func (e *Endpoint) spared(c criticality.Class, retry bool, o model.Outcome) {
	t := &e.tally().wouldRefuse
	if retry {
		t = &e.tally().wouldHold
	}
	switch o {
	case model.Neutral:
		return
	case model.Success:
		t.ok.Add(1)
	case model.Failure, model.Slow:
		t.failed.Add(1)
	}
	if retry {
		return
	}
	e.spareClass(c)
	if e.service.wouldTake(e) {
		e.tally().wouldDivert.Add(1)
	}
}

// moved counts a first attempt that this process itself has refused, if another endpoint takes it. Whoever follows the cluster may
// lose such a call. While the cluster decides nothing, own breakers do so there too.
func (e *Endpoint) moved(given *model.Advice, c criticality.Class, spread uint32) {
	if !given.Binds() || !e.service.takes(e, func(o *Endpoint) *model.Advice {
		if o.Breaker() != "closed" {
			return nil
		}
		return o.Advice()
	}) {
		return
	}
	switch {
	case !e.spares(given, c, false, spread):
		e.tally().wouldSend.Add(1)
	case !e.service.wouldTake(e):
		e.tally().wouldLose.Add(1)
	}
}

// wouldTake reports whether another endpoint than home would have taken a call that was refused there.
func (s *Service) wouldTake(home *Endpoint) bool {
	return s.takes(home, func(e *Endpoint) *model.Advice {
		if a := e.Advice().Given(); a.Phi == model.PhiFull && a.Mode != coord.RetryNone {
			return a
		}
		return nil
	})
}

// takes reports whether another endpoint than home has room for a call. by returns the advice by which it takes calls that were refused
// at home, or nil if it takes none.
func (s *Service) takes(home *Endpoint, by func(*Endpoint) *model.Advice) bool {
	home.mu.Lock()
	now := cmp.Or(home.own.seen[0].at, clock.Now()) // the time of the last tick, which is right in the simulator too
	home.mu.Unlock()
	for _, e := range s.Endpoints() {
		if e == home {
			continue
		}
		if a := by(e); a != nil && e.HasRoom(now, a, Asker{Class: criticality.Critical}) {
			return true
		}
	}
	return false
}
