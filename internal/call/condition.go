package call

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// respondingWithin is how recent a success must be for an endpoint whose responses all exceed the
// target latency to count as busy rather than unavailable.
const respondingWithin = 500 * time.Millisecond

// Condition is the state of the endpoint at which an attempt has just failed or been rejected. The
// zero Condition is that of an entry point that knows nothing about its endpoints.
type Condition struct {
	Latency      time.Duration // its median latency; 0 if unknown
	Baseline     time.Duration // its latency without load; 0 if unknown
	Pushback     time.Duration // how much longer the fleet pauses its retries
	ExpectedHang time.Duration // how long an attempt without any timeout would block
	StalledUntil time.Duration // a new call that cannot be repeated is no probe before this

	Silent       bool // nothing has succeeded for half of an attempt's timeout
	Unresponsive bool // several responses in a row are missing
	Busy         bool // this process has an attempt in flight there
	Responding   bool // an attempt has just succeeded, if late
	HighBaseline bool // its latency without load exceeds half of the timeout
	Overloaded   bool // the cluster restricts calls, or has just done so
	Unreached    bool // the last attempt did not reach it
	Clean        bool // its last attempts have succeeded, or there were none
	Accepts      bool // its breakers admit calls
	RetriesOff   bool // by an operator
	MaySwitch    bool // it is the active one of an active/passive group
	Settled      bool // waiting would change nothing: a test has set its state, or a lookup has failed
}

// ConditionOf reduces the state of an endpoint to what a call with the given attempt timeout needs to
// know. It leaves ExpectedHang, StalledUntil and MaySwitch to the entry point.
func ConditionOf(f *evidence.Facts, timeout time.Duration) Condition {
	a := f.Advice
	return Condition{
		Latency:      f.Latency,
		Baseline:     f.Limiter.Baseline,
		Pushback:     a.Pushback(f.Now),
		Silent:       !f.SucceededWithin(cmp.Or(timeout, coord.DefaultAttemptTimeout) / 2),
		Unresponsive: f.Limiter.Unresponsive,
		Busy:         f.Limiter.InFlight > 0,
		Responding:   f.SucceededWithin(respondingWithin),
		HighBaseline: f.Limiter.HighBaseline,
		Overloaded:   a.Coordinated() && a.Degraded(),
		Unreached:    f.Unreached,
		Clean:        !f.Failed,
		Accepts:      evidence.Assess(f).Accepts,
		RetriesOff:   a.RetriesOff != nil,
		Settled:      a.Scripted,
	}
}
