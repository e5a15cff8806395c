package breaker

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// ErrOpen matches every refusal by a breaker, by errors.Is.
var ErrOpen = errors.New("breaker: open")

// Source says who made a decision.
type Source = model.Source

// The sources of a decision, in rising order of authority.
const (
	SourceLocal    = model.SourceLocal    // this process, from its own attempts
	SourceCluster  = model.SourceCluster  // the cluster, from the reports of its members
	SourceOperator = model.SourceOperator // a person, by an override
)

// Evidence says what a decision is based on.
//
//	Steward   string        // who decided; "" for this member
//	State     string        // closed, not-load or dim
//	Reporters int           // members whose reports were heard
//	Failures  uint64        // failed attempts in the window
//	Silent    uint64        // of Failures, those that got no answer in time
//	Outcomes  uint64        // attempts that ended in the window
//	Window    time.Duration // the span that Failures and Outcomes cover
//	Latency   time.Duration // mean latency of the successes in the window
//	Baseline  time.Duration // the healthy mean latency (L0)
//	Demand    float64       // first tries wanted per second, cluster-wide
type Evidence = model.Evidence

// Grant is how many retries each first attempt to an endpoint earned, in the records of earlier releases. Now calls that succeed
// pay for retries, and it is always zero.
//
//	Retries  float64       // that a first try may earn; a budget may have a limit of its own
//	Evidence Evidence      // what that rests on
//	Age      time.Duration // of the evidence
type Grant = model.Grant

// Avoidance says that first attempts avoid an endpoint, because others that are equally near do much
// better. A few still go there, to find out when it has recovered. The zero Avoidance means that they
// do not avoid it. String describes it in a sentence.
//
//	Share    float64       // of its first attempts that go to the others
//	Fault    Fault         // what is wrong with it
//	Source   Source        // the cluster, or local if only this process avoids it
//	Age      time.Duration // since when
//	Evidence Evidence      // what that rests on, if the cluster has decided it
type Avoidance = model.Avoidance

// Speed is how long an endpoint takes for the attempts that succeed, and how long it usually takes, by the reports of all members.
// The zero Speed says that this is not known. String says it in words.
//
//	Lately  time.Duration // in the last half second with any
//	Usually time.Duration // while all is well
type Speed = model.Speed

// Because says what most failed answers of an endpoint name. They come from internal servers: see retryhttp.Internal. The
// zero Because says that no answer has said anything. String says it in a sentence.
//
//	Services string // "payments", or "payments > ledger" if that one's call to ledger has failed; "": no call of the endpoint's own failed
//	Named    uint64 // failed answers that say so
//	Answered uint64 // failed answers that say anything about that
type Because = model.Because

// Part is how much an endpoint gets of the first attempts that its weight gives it, if that is clearly less than all
// because it has more to do than others that are equally near. 0 means that it gets its part. String says so in words.
type Part = model.Part

// Fault is what is wrong with an endpoint that first attempts avoid.
type Fault = model.Fault

// The faults.
const (
	FaultNone  = model.FaultNone
	FaultFails = model.FaultFails // more of its attempts fail
	FaultHangs = model.FaultHangs // attempts pile up there without an answer
	FaultSlow  = model.FaultSlow  // its answers take several times as long
)

// Class says how much a call matters; see package retry/priority, which has names for the classes.
type Class = criticality.Class

// ClassShares has a share for each class, from 0 to 1. The zero ClassShares says that classes make no difference. String
// has all of them as percentages.
//
//	CriticalPlus  float64
//	Critical      float64
//	SheddablePlus float64
//	Sheddable     float64
type ClassShares = model.ClassShares

// Override is an operator's order. Do not change it. See gossip/membership.Override for its fields.
type Override = model.Override

// OpenError is the error of a call that was refused: nothing was sent. It matches ErrOpen.
//
// Many calls may return the same OpenError, so do not change it.
type OpenError struct {
	Service, Endpoint string

	// Source says who decided. Age is how old the evidence was when this error was made:
	// how long ago the local breaker opened, or the cluster reached its verdict. The error
	// is renewed every 250 ms.
	Source Source
	Age    time.Duration

	// Phi is the fraction of first attempts that may go. It is 0 if the local breaker is
	// open, or the shared one because attempts fail fast.
	Phi float64

	// Class is the class of the call, and Classes the fraction of the first attempts of each class that may go. They are
	// zero unless that differs from class to class.
	Class   Class
	Classes ClassShares

	// Spillover is set if the attempt would have exceeded this process's part of failover.Endpoint.Capacity.
	// It is that part, in attempts a second.
	Spillover float64

	// Outage says that the circuit breaker which all members share is open, or has only just closed.
	// Source is then SourceCluster.
	Outage bool

	// Retry says that the call was a retry and was refused because retries are off.
	Retry bool

	// Surge says that this process suddenly makes several times as many calls to the service as usual while that is
	// strained. So that others do not lose theirs, it keeps to the share Phi of its first attempts. Source is then
	// SourceLocal.
	Surge bool

	// Window is how many calls this process may have under way to the endpoint, if the call was refused because so many are:
	// more are not answered in time. Then Source is SourceLocal, and Phi the share of the first attempts that have found room
	// lately. It is 0 if there is another reason.
	Window int

	// RetryIn is how long the local breaker stays open, unless Hasten ends that. It is 0 if
	// the cluster decided, because the cluster lets single calls through all the time.
	RetryIn time.Duration

	// Evidence is what the decision is based on.
	//
	// The local breaker counts this process's own attempts: of Outcomes attempts in the
	// Window, Failures failed, and that opened it. If the two numbers are the same, it
	// opened because so many attempts failed in a row, or because its probe failed, which
	// is a row of one.
	//
	// If an operator decided, Override has the order. Age is then how long the order has
	// been in force here or, if it is Revoked, how long ago it ended: the load comes back
	// over some seconds.
	Evidence Evidence
	Override *Override // nil unless an operator decided

	// Began is the evidence on which the cluster, or this process without one, began to restrict the endpoint, and For is
	// how long ago that was. They are zero if Evidence is hardly later.
	Began Evidence
	For   time.Duration

	// Waited says how long the call waited in a queue before it gave up, and why; see retry.QueueWait.
	// QueueFull says that it could not wait, because too many calls did.
	Waited    waitqueue.Wait
	QueueFull bool

	look string // ends the text; see board.Endpoint.Look
}

func (e *OpenError) Error() string {
	text := e.decision()
	if e.Waited.Reason != 0 {
		text += "; " + e.Waited.String()
	}
	if e.QueueFull {
		text += "; the wait queue is full"
	}
	return text
}

// decision says who has rejected the call, and why.
func (e *OpenError) decision() string {
	what, by := "call", "the cluster"
	if e.Retry {
		what = "retry"
	}
	if e.Source == SourceOperator {
		by = "an operator"
	}
	s := fmt.Sprintf("breaker: %s to %s refused", what, target(e.Service, e.Endpoint))
	switch {
	case e.Surge:
		return s + fmt.Sprintf(": local traffic spike while the service is overloaded, so only %.3g%% of calls are admitted%s", 100*e.Phi, e.ofClass())
	case e.Spillover > 0:
		return s + fmt.Sprintf(": local spillover limit of %.3g attempts a second reached, which follows from the endpoint's Capacity", e.Spillover)
	case e.Source == SourceLocal && e.Window > 0 && e.Retry:
		return s + fmt.Sprintf(": local concurrency limit of %d leaves no capacity for retries (%v)%s", e.Window, e.Evidence, e.look)
	case e.Source == SourceLocal && e.Window > 0:
		return s + fmt.Sprintf(": local concurrency limit of %d reached (%v)%s", e.Window, e.Evidence, e.look)
	case e.Source == SourceLocal:
		s += ": local circuit breaker is open: " + e.opened()
		if e.RetryIn > 0 {
			s += "; next probe in about " + clock.Format(e.RetryIn)
		}
		return s
	}
	switch s += " by " + by; {
	case e.Retry:
		s += ": retries are off"
	case e.Phi == 0 && e.Outage && e.Evidence.Outcomes == 0:
		s += ": the shared circuit breaker has just closed, and waiting calls are released gradually"
	case e.Phi == 0 && e.Outage:
		s += ": the shared circuit breaker is open"
	case e.Phi > 0:
		s += fmt.Sprintf(": only %.3g%% of first attempts are admitted%s", 100*e.Phi, e.ofClass())
	}
	if e.Override != nil {
		s += " (" + model.Ordered(e.Override, e.Age) + ")"
	}
	if e.Evidence.Steward != "" {
		s += " (" + model.Decided(model.Reason(e.Evidence, e.Began, e.For), &e.Evidence, e.Age) + ")"
	}
	return s + e.look
}

// ofClass says how many calls of the same class may go, if the class makes a difference.
func (e *OpenError) ofClass() string {
	if e.Classes == (ClassShares{}) || e.Classes.Of(e.Class) == e.Phi {
		return ""
	}
	if q := e.Classes.Of(e.Class); q > 0 {
		return fmt.Sprintf(", and %.3g%% of those that are %v", 100*q, e.Class)
	}
	return fmt.Sprintf(", and none that are %v", e.Class)
}

// opened says what opened the local breaker.
func (e *OpenError) opened() string {
	v := &e.Evidence
	what := fmt.Sprintf("the last %d attempts failed", v.Failures)
	switch {
	case v.Outcomes == 0:
		return "too many attempts failed"
	case v.Failures < v.Outcomes:
		what = v.String()
	case v.Failures == 1:
		what = "the last probe failed"
	}
	return fmt.Sprintf("%s (%s ago)", what, clock.Format(e.Age))
}

func target(service, endpoint string) string {
	if service == "" || endpoint == "" || endpoint == service {
		return cmp.Or(service, endpoint)
	}
	return service + "/" + endpoint
}

// Is reports whether target is ErrOpen.
func (e *OpenError) Is(target error) bool { return target == ErrOpen }

// NotSent returns true: the call never reached the endpoint.
func (e *OpenError) NotSent() bool { return true }

// ByVerdict reports whether the cluster or an operator decided, or load did. Other members then refuse
// as well, so the caller of this process need not try another one.
func (e *OpenError) ByVerdict() bool { return e.Source != SourceLocal || e.Window > 0 }

// Timeout returns false. With Temporary it makes an OpenError a net.Error.
func (e *OpenError) Timeout() bool { return false }

// Temporary returns true: a later call may be let through.
func (e *OpenError) Temporary() bool { return true }

// dimmed prepares the error for the first attempts of a class that are refused under the advice a.
func dimmed(service, endpoint string, a *model.Advice, c Class) error {
	e := &OpenError{
		Service: service, Endpoint: endpoint, Source: a.Source,
		Age: max(clock.Now()-a.AsOf, 0), Phi: a.Phi.Float(), Evidence: a.Evidence, Override: a.Override, look: a.Look,
	}
	e.Began, e.For = a.Began(clock.Now())
	if a.Outage.Down() || a.Outage.State == model.Recovering && !a.Binds() {
		e.Source, e.Outage, e.Phi = SourceCluster, true, a.Admitted().Float()
	}
	if a.Cut != (model.Cut{}) {
		e.Class, e.Classes = c, a.Cut.Told()
	}
	return e
}
