package evidence

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Facts is everything that the state of an endpoint depends on.
type Facts struct {
	Summary
	Now        time.Duration
	Advice     *model.Advice // of the cluster and of operators
	Breaker    string        // the state of the local circuit breaker
	SharedOpen bool          // the shared circuit breaker is open, and applies to this process
	Limiter    limiter.State

	// These only refine State.Cause, so the request path leaves them out.
	Ejected      bool          // outlier detection has ejected the endpoint
	Fault        inspect.Fault // for this reason
	Recovered    bool          // but its latest attempts have all succeeded
	TimesOut     bool          // its latest attempts have timed out
	Streak       inspect.Cause // what a streak of failures in the counters of the whole process suggests
	FailedLately bool          // those counters show a failure within the last minute
}

// State is the state of an endpoint, with its reason.
type State struct {
	model.Restriction
	Cause inspect.Cause // what is wrong with it; never empty if calls avoid it
	Use   Use

	Accepts bool // its breakers and the advice admit all calls
	Healthy bool // it can be expected to serve the calls of a failing endpoint
	Carries bool // it can be expected to serve those of an endpoint that fails its health check
}

// Use says which new calls an endpoint gets while another one can take them.
type Use uint8

// The uses.
const (
	BySchedule Use = iota // all or, while it fails, those that may probe it
	Forced                // those that an operator admits, whatever the evidence
	FailsCheck            // none
	Pausing               // none
)

// Assess returns the state of an endpoint.
func Assess(f *Facts) State {
	s := State{Use: use(f), Accepts: f.Accepts()}
	s.Restriction = f.Advice.Restriction(model.LocalState{
		Breaker: f.Breaker, AdmitRatio: f.Limiter.AdmitRatio, Unresponsive: f.Limiter.Unresponsive, InOutage: f.SharedOpen,
	})
	s.Cause = cause(f, &s.Restriction)
	if s.Accepts && s.Use != Pausing {
		s.Healthy = !f.Unwell && !f.RecentlyUnreached
	}
	s.Carries = s.Accepts && carries(f)
	return s
}

// use returns which calls an endpoint gets. The first rule that applies decides.
func use(f *Facts) Use {
	switch {
	case f.Advice.Overridden():
		return Forced
	case f.Pause == InPause:
		return Pausing
	case f.FailsCheck:
		return FailsCheck
	}
	return BySchedule
}

// Accepts returns State.Accepts, for callers that need no more of Assess.
func (f *Facts) Accepts() bool {
	switch a := f.Advice; {
	case a.Frozen: // an operator has frozen the local breaker in its state
		return f.Breaker == model.StateClosed
	case a.Outage.Down():
		return false
	case a.ReplacesBreaker():
		return a.AdmitRatio == model.AdmitAll && a.Mode != inspect.RetryNone
	}
	return f.Breaker != model.StateOpen
}

func carries(f *Facts) bool {
	if f.FailsCheck || f.Strained {
		return false
	}
	return f.Breaker == model.StateClosed || f.Limiter.InFlight == 0 // A half-open breaker admits one call.
}

// cause returns what is wrong with an endpoint. The first rule that applies decides.
func cause(f *Facts, r *model.Restriction) inspect.Cause {
	a := f.Advice
	limit := &f.Limiter
	stalled := a.ReplacesBreaker() && a.AdmitRatio < model.AdmitAll && a.Evidence.Stalled()
	switch {
	case r.Source == inspect.SourceOperator && r.State != model.StateClosed: // 1. An operator restricts it.
		return inspect.CauseOverride

	case r.Shared && a.Outage.State == model.Failing: // 2. The shared breaker is open.
		return inspect.CauseFailing
	case r.Shared:
		return inspect.CauseUnresponsive

	case limit.MissingResponses && limit.Limit > 0, limit.Unresponsive: // 3. Responses are missing.
		return inspect.CauseUnresponsive

	case limit.SpikeAdmitRatio > 0: // 4. This process throttles its own spike.
		return inspect.CauseTrafficSpike

	// 5. The cluster sees hardly any success, or the endpoint is an outlier.
	case stalled && 2*a.Evidence.TimedOut >= a.Evidence.Failures:
		return inspect.CauseUnresponsive
	case f.Ejected && f.Fault == inspect.FaultSlow: // Successes do not show that it is fast again.
		return inspect.CauseSlow
	case f.Ejected && f.Recovered:
		return inspect.CauseRecovering
	case f.Ejected && (f.Fault == inspect.FaultHangs || f.TimesOut):
		return inspect.CauseUnresponsive
	case stalled, f.Ejected:
		return inspect.CauseFailing

	case r.State == model.StateThrottled: // 6. The cluster or the concurrency limit sheds load.
		return inspect.CauseOverloaded

	case f.Streak != "": // 7. Attempts keep failing.
		return f.Streak
	case r.State == model.StateOpen:
		return inspect.CauseFailing
	case f.Bypassed != "":
		return f.Bypassed

	case f.Pause != NoPause: // 8. It throttles all requests.
		return inspect.CauseThrottling

	case f.FailsCheck: // 9. It fails its health check.
		return inspect.CauseHealthCheck

	case a.ReplacesBreaker() && a.Source == inspect.SourceCluster && a.Mode == inspect.RetryNone: // 10. The cluster stops retries.
		return inspect.CauseOverloaded

	// 11. Calls have yet to show its recovery, as between two batches.
	case r.State == model.StateHalfOpen && f.FailedLately:
		return inspect.CauseFailing
	case limit.Shedding && !a.Overridden():
		return inspect.CauseOverloaded
	}
	return ""
}

// SucceededWithin reports whether an attempt has succeeded within the last d.
func (f *Facts) SucceededWithin(d time.Duration) bool { return within(d, f.LastSuccess, f.Now) }
