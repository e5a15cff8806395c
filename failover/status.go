package failover

import (
	"context"
	"errors"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Status says what the callers of a service experience in this process, and why. The log, incident
// records, metrics and the console are made from the same value.
//
//	Service string
//	Impact  Impact
//	// Summary is a one-sentence description, such as "eu is unresponsive; calls go to us and
//	// succeed".
//	Summary string
//	// Cause is what is wrong with the unhealthy endpoints or, if there are none, why calls fail.
//	// DecidedBy is the highest authority that restricts one of them, and local if none is restricted.
//	Cause     Cause
//	DecidedBy breaker.Source
//	// Culprit is where the failures begin. Summary points to it.
//	Culprit Culprit
//	// FailedOver means that calls succeed at the endpoints in Serving although a preferred one is
//	// unhealthy. Serving lists the healthy endpoints at which attempts have recently succeeded.
//	FailedOver bool
//	Serving    []string
//	// Calls counts the calls within Window: the last 3 s, or up to 10 s if there are few calls.
//	Calls   CallCounts
//	Window  time.Duration
//	Waiting int // calls that are in the wait queue now
//	// RecentFailures counts the calls that have failed within the last half minute. Unlike Impact,
//	// it also shows a low failure rate.
//	RecentFailures uint64
//	// SchedulingDelay is how long the goroutines of this process wait for a processor. It is 0 unless
//	// the process is short of CPU, which slows all its calls.
//	SchedulingDelay time.Duration
//	Endpoints       []EndpointStatus // those in use, in the order of their first use
type Status = model.ServiceStatus

// EndpointStatus is the part of a Status that describes one endpoint.
//
//	Name    string
//	Cause   Cause // what is wrong with it
//	Ejected bool  // outlier detection sends its first attempts to its siblings
//	Spare   bool  // it is not one of the endpoints that this process prefers
//	Serving bool  // an attempt has succeeded there within the last 10 s
//
// Its embedded Restriction says which attempts may be sent:
//
//	State            string         // closed, half-open, open or dimmed (throttled)
//	AdmitRatio       float64        // share of first attempts that may be sent
//	Shared           bool           // the circuit breaker that the members share is open
//	DecidedBy        breaker.Source // who restricts or has ejected it; local if nobody has
//	Retries          breaker.Mode   // which retries may be sent
//	RetriesDecidedBy breaker.Source // who restricts them
type EndpointStatus = model.EndpointStatus

// CallCounts counts calls, as opposed to their attempts. Its method SuccessRate returns the share of
// the completed calls that have succeeded.
//
//	Succeeded uint64
//	Failed    uint64 // after all retries, waiting and failover
//	Rejected  uint64 // of Failed, those of which no attempt was sent
//	Waited    uint64 // calls that joined the wait queue, however they ended
type CallCounts = model.CallCounts

// Impact is what the callers of a service experience.
type Impact = model.Impact

// The impacts, from the least to the most severe.
const (
	ImpactIdle       = model.ImpactIdle       // no call has completed recently
	ImpactSucceeding = model.ImpactSucceeding // over nine in ten calls succeed, possibly at another endpoint
	ImpactDelayed    = model.ImpactDelayed    // at least a tenth of the calls wait, or all are being retried
	ImpactFailing    = model.ImpactFailing    // at least a tenth of the calls fail
)

// Cause is what is wrong with an endpoint. The empty Cause means that it is healthy.
type Cause = model.Cause

// The causes.
const (
	CauseUnresponsive = model.CauseUnresponsive // attempts time out
	CauseFailing      = model.CauseFailing      // attempts fail without timing out
	CauseOverloaded   = model.CauseOverloaded   // it responds, but not to all calls in time
	CauseSlow         = model.CauseSlow         // it takes much longer than its siblings
	CauseTrafficSpike = model.CauseTrafficSpike // this process suddenly sends far more than usual
	CauseOverride     = model.CauseOverride     // an operator restricts it
	CauseHealthCheck  = model.CauseHealthCheck  // it fails its health check, which another endpoint passes
	CauseThrottling   = model.CauseThrottling   // it asks all requests to pause, as with 429; or, for a service, many of them
	CauseRecovering   = model.CauseRecovering   // it works again, but is still getting its traffic back after an ejection
)

// Culprit says where the failures of the calls to a service begin, as far as this process can tell. The
// zero Culprit means that nothing counts against the service.
//
//	Kind CulpritKind
//	// Chain is the cause chain of CulpritDependency: the service that the called one calls, then the one
//	// that this calls, and so on. The last one is the culprit. It is empty if no response has named one.
//	Chain []string
//	// Endpoint is the endpoint of CulpritEndpoint.
//	Endpoint string
type Culprit = model.Culprit

// CulpritKind is the kind of thing at which failures begin.
type CulpritKind = model.CulpritKind

// The kinds of culprit. In a Culprit, the caller is this process.
const (
	CulpritService     = model.CulpritService     // the service itself
	CulpritDependency  = model.CulpritDependency  // a service further downstream
	CulpritEndpoint    = model.CulpritEndpoint    // one pod or other endpoint, while others work
	CulpritNetworkPath = model.CulpritNetworkPath // a caller that cannot reach what other callers reach
	CulpritFlood       = model.CulpritFlood       // a caller that sends several times its usual traffic
)

// Status returns what the callers of the service experience. It suits a status page or a periodic
// check, but is too slow to call for every request. Explain adds the evidence and the history.
func (g *Group) Status() Status {
	return model.Renamer(g.givenName).Status(g.shared.Status(clock.Now()))
}

// countFailure counts a failed call for Status and Hooks.Failed. Every error counts, except for the
// cases below.
func (l *retryLoop) countFailure(ctx context.Context, err error) {
	ended := ctx.Err()
	if errors.Is(ended, context.Canceled) && !l.cancelledLate(ctx) {
		return
	}
	if l.continuesDownload() {
		return
	}
	if ended != nil && l.Terms.LongPoll {
		return // That is how a long poll ends.
	}
	if l.Sent > 0 && l.lastVerdict.Outcome == model.Success {
		return // The error is a valid response, such as "not found".
	}
	if l.lastVerdict.Expected && ended == nil {
		return // The program has marked the error as neutral.
	}
	if l.Sent > 0 {
		l.countLateCall(ctx)
	}
	l.countQuotaRejection(ctx, err)
	l.group.shared.CallFailed(l.Sent > 0)
	l.group.notifyFailed(ctx, err)
}

// countQuotaRejection lets the status and the log know if a quota has caused the error of a call.
func (l *retryLoop) countQuotaRejection(ctx context.Context, err error) {
	rejection, ok := errors.AsType[*limits.Error](err)
	if !ok {
		return
	}
	if rejection.Wait == 0 && ctx.Err() != nil {
		return // It had expired on arrival, so even an idle quota would reject it.
	}
	l.group.shared.QuotaRejected(rejection.Quota)
}

// countQuotaDelay lets the status and the log know if the last attempt of a call has waited for a quota.
func (l *retryLoop) countQuotaDelay() {
	if l.Since != 0 {
		return // The wait queue has counted the call.
	}
	if name := limits.DelayedBy(l.ticket); name != "" {
		l.group.shared.QuotaDelayed(name)
	}
}

func (g *Group) notifyFailed(ctx context.Context, err error) {
	if g.standalone != nil {
		g.standalone.Alert()
	}
	if h := g.current().Hooks.Failed; h != nil {
		h(ctx, g.service, err)
	}
}
