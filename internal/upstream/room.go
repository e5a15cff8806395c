package upstream

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// parts is which part of the window the calls of each class may fill, the highest class first. Where there is no room for
// all, those of a lower class find it full while there is some left for the others.
var parts = [criticality.Classes]float64{1.5, 1, .6, .3}

// turnPart is by how much a user's turn changes that, so that some users have all of their calls and not all of them some.
const turnPart = .25

// queuedPart is how much of that a call without any timeout may fill after a wait. Such calls go on waiting
// in a lasting overload, and would leave no slot for the others. Other waiting calls may fill all of it, or
// new calls would starve them.
const queuedPart = .9

// Asker is an attempt that asks for room.
type Asker struct {
	Class    criticality.Class
	Turn     criticality.Turn
	Retry    bool
	Diverted bool // from another endpoint
	Queued   bool // its call has asked before
	Resent   bool // its call has been sent before, and has waited since
	Renews   bool // its transport replaces stale connections by itself
	Probe    bool // Gate has admitted it as one of the fleet's probes
	Ahead    int  // waiting calls that have precedence over it
	Only     bool // no other endpoint could take it
	Lenient  bool // see window.Caller
	Timeout  time.Duration
	Chosen   bool   // by a client of this process
	Unsaid   bool   // by the program
	Spread   uint32 // any number that differs from call to call
}

// Enter counts an attempt that is about to be sent in the window of this process, unless there is no room for it. When it
// is over, pass the result to Over.
func (e *Endpoint) Enter(now time.Duration, a *model.Advice, as Asker) (limiter.Permit, limiter.Refusal) {
	if e == nil || a.Ordered() {
		return 0, limiter.None
	}
	c := e.caller(now, a, as)
	c.Moved = e.hasMoved()
	return e.window.Acquire(now, c)
}

// hasMoved reports whether there is a surge at this endpoint only because calls avoid others, or are back after they have avoided this one.
func (e *Endpoint) hasMoved() bool {
	all := e.service.Endpoints()
	if len(all) < 2 || e.window.Healthy() {
		return false
	}
	var here, everywhere limiter.Demand
	if here.Add(e.window); !here.IsSpike() {
		return false
	}
	for _, other := range all {
		everywhere.Add(other.window)
	}
	return !everywhere.IsSpike()
}

// HasRoom reports whether Enter would find room.
func (e *Endpoint) HasRoom(now time.Duration, a *model.Advice, as Asker) bool {
	return e == nil || a.Ordered() || e.WatchOnly() || e.window.HasCapacity(now, e.caller(now, a, as))
}

// Counted is the part of Enter that is enough for most calls while all is well. It returns false if Enter must be asked.
func (e *Endpoint) Counted(now time.Duration) (limiter.Permit, bool) {
	if e == nil {
		return 0, true
	}
	return e.window.AcquireFast(now)
}

func (e *Endpoint) caller(now time.Duration, a *model.Advice, as Asker) limiter.Request {
	if as.Timeout <= 0 {
		as.Timeout = coord.DefaultAttemptTimeout
	}
	part := parts[criticality.Of(as.Class)]
	if as.Turn != 0 {
		part -= turnPart * as.Turn.Unit(0)
	}
	if as.Queued && as.Unsaid {
		part *= queuedPart
	}
	return limiter.Request{Overloaded: a.Phi < model.PhiFull && a.Coordinated() && a.Evidence.Strained(),
		Timeout: as.Timeout, TimeoutFromClient: as.Chosen, TimeoutUnset: as.Unsaid, Retry: as.Retry, Queued: as.Queued, Ahead: as.Ahead, Share: part, PeersSucceed: a.Answers, ClusterManaged: a.Coordinated() && !a.Told, ClusterThrottles: a.Phi < model.PhiFull,
		UsualRate: a.Usual, FleetSize: a.Fleet, OnlyEndpoint: as.Only, Lenient: as.Lenient, Probe: as.Probe, Random: float64(as.Spread*0x9e3779b9>>8) / (1 << 24), PauseEnd: procpause.LastEnd(now),
	}
}

// EndedWell is the part of Over that is enough for most calls while all is well. It returns false if Over must be told.
func (e *Endpoint) EndedWell(s limiter.Permit, took time.Duration) bool {
	return e == nil || e.window.ReleaseFast(s, took)
}

// Leave takes back an attempt for which there was room, and that needs none after all.
func (e *Endpoint) Leave(s limiter.Permit) {
	if e != nil {
		e.window.Cancel(s)
	}
}

// Over takes in how an attempt has ended for which there was room.
func (e *Endpoint) Over(now time.Duration, s limiter.Permit, o model.Outcome, took, timeout time.Duration) {
	switch {
	case e == nil:
	case o == model.Neutral:
		e.window.Cancel(s)
	default:
		a := e.Advice()
		e.window.Release(now, s, limiter.Result{OK: o == model.Success, TimedOut: o == model.Slow, Latency: took, Timeout: timeout, PeersSucceed: a.Answers, PauseEnd: procpause.LastEnd(now)})
	}
}

// CutOff tells the window that a proxy has ended an attempt after so long.
func (e *Endpoint) CutOff(now, took time.Duration) {
	if e != nil {
		e.window.RecordProxyTimeout(now, took)
	}
}

// Calm reports whether all is well, so that there is no need to ask for the state of the window.
func (e *Endpoint) Calm() bool { return e == nil || e.window.Healthy() || e.WatchOnly() }

// Window returns the state of the window. On a nil Endpoint there is no limit.
func (e *Endpoint) Window(now time.Duration) limiter.State {
	if e == nil || e.WatchOnly() {
		return limiter.State{AdmitRatio: 1}
	}
	return e.window.State(now)
}
