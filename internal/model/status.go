package model

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Cause is what is wrong with an endpoint. The empty Cause means that it is healthy.
type Cause string

// The causes. Programs compare these words.
const (
	CauseUnresponsive Cause = "unresponsive"  // attempts time out
	CauseFailing      Cause = "failing"       // attempts fail without timing out
	CauseOverloaded   Cause = "overloaded"    // it responds, but not to all calls in time
	CauseSlow         Cause = "slow"          // it takes much longer than its siblings
	CauseTrafficSpike Cause = "traffic_spike" // this process suddenly sends far more than usual
	CauseOverride     Cause = "override"      // an operator restricts it
	CauseHealthCheck  Cause = "health_check"  // it fails its health check, which another endpoint passes
	CauseThrottling   Cause = "throttling"    // it asks all requests to pause, as with 429; or, for a service, many of them
	CauseRecovering   Cause = "recovering"    // it works again, but is still getting its traffic back after an ejection
)

// String returns the words that follow "is" in a sentence about an endpoint.
func (c Cause) String() string {
	switch c {
	case "":
		return "healthy"
	case CauseTrafficSpike:
		return "throttled during a traffic spike"
	case CauseHealthCheck:
		return "failing the health check"
	case CauseThrottling:
		return "throttling all requests"
	case CauseOverride:
		return "restricted by an operator"
	default:
		return string(c)
	}
}

// Phrase is Cause.String for an endpoint that may still serve some requests.
func Phrase(c Cause) string {
	if c == CauseThrottling {
		return "throttling requests"
	}
	return c.String()
}

// IsFault reports whether something is wrong with an endpoint that has the cause c.
func IsFault(c Cause) bool { return c != "" && c != CauseRecovering }

// CauseOfPhrase undoes Cause.String, and returns any other text as it is. The text logs of earlier
// releases have these phrases in place of the causes.
func CauseOfPhrase(text string) Cause {
	for _, c := range []Cause{CauseTrafficSpike, CauseHealthCheck, CauseThrottling, CauseOverride} {
		if c.String() == text {
			return c
		}
	}
	return Cause(text)
}

// Impact is what the callers of a service experience.
type Impact string

// The impacts, from the least to the most severe. Programs compare these words.
const (
	ImpactIdle       Impact = "idle"       // no call has completed recently
	ImpactSucceeding Impact = "succeeding" // over nine in ten calls succeed, possibly at another endpoint
	ImpactDelayed    Impact = "delayed"    // at least a tenth of the calls wait, or all are being retried
	ImpactFailing    Impact = "failing"    // at least a tenth of the calls fail
)

// CallCounts counts the calls to a service, as opposed to their attempts. Calls that the caller has
// cancelled are left out.
type CallCounts struct {
	Succeeded uint64 `json:"succeeded"`
	Failed    uint64 `json:"failed"`   // after all retries, waiting and failover
	Rejected  uint64 `json:"rejected"` // of Failed, those of which no attempt was sent
	Waited    uint64 `json:"waited"`   // calls that joined the wait queue, however they ended
}

// Add adds the counts of d.
func (c *CallCounts) Add(d CallCounts) {
	*c = CallCounts{c.Succeeded + d.Succeeded, c.Failed + d.Failed, c.Rejected + d.Rejected, c.Waited + d.Waited}
}

// Since returns how much cumulative counts have grown since an earlier reading.
func (c CallCounts) Since(was CallCounts) CallCounts {
	return CallCounts{c.Succeeded - was.Succeeded, c.Failed - was.Failed, c.Rejected - was.Rejected, c.Waited - was.Waited}
}

// SuccessRate returns the share of the completed calls that have succeeded, or 1 if there are none.
func (c CallCounts) SuccessRate() float64 {
	if c.Failed == 0 {
		return 1
	}
	return float64(c.Succeeded) / float64(c.Succeeded+c.Failed)
}

const (
	minAffectedCalls = 3  // fewer failed or waiting calls among successes can be chance
	affectedOneIn    = 10 // callers are affected if one call in this many fails or waits
)

// Impact classifies the counts.
func (c CallCounts) Impact() Impact {
	affects := func(n uint64) bool {
		if n > 0 && c.Succeeded == 0 {
			return true
		}
		return n >= minAffectedCalls && n*affectedOneIn >= c.Succeeded+c.Failed
	}
	switch {
	case affects(c.Failed):
		return ImpactFailing
	case affects(c.Waited):
		return ImpactDelayed
	case c.Succeeded > 0:
		return ImpactSucceeding
	}
	return ImpactIdle
}

// EndpointStatus is the state of one endpoint in one process.
type EndpointStatus struct {
	Name  string `json:"name"`
	Cause Cause  `json:"cause,omitempty"` // what is wrong with it

	// Restriction says which attempts may be sent. If the endpoint is only ejected, DecidedBy is who
	// has ejected it.
	Restriction

	Ejected bool `json:"ejected,omitzero"` // outlier detection sends its first attempts to its siblings
	Spare   bool `json:"spare,omitzero"`   // it is not one of the endpoints that this process prefers
	Serving bool `json:"serving"`          // an attempt has succeeded there within the last 10 s
}

// ServiceStatus describes what the callers of a service experience in one process, and why.
type ServiceStatus struct {
	Service string `json:"service"`
	Impact  Impact `json:"impact"`

	// Summary is a one-sentence description, such as "eu is unresponsive; calls go to us and
	// succeed".
	Summary string `json:"summary"`

	// Cause is what is wrong with the unhealthy endpoints or, if there are none, why calls fail.
	// DecidedBy is the highest authority that restricts one of them, and local if none is restricted.
	Cause     Cause  `json:"cause,omitempty"`
	DecidedBy Source `json:"decided_by"`

	// Culprit is where the failures begin. Summary points to it.
	Culprit Culprit `json:"culprit,omitzero"`

	// FailedOver means that calls succeed at the endpoints in Serving although a preferred one is
	// unhealthy. Serving lists the healthy endpoints at which attempts have recently succeeded.
	FailedOver bool     `json:"failed_over,omitzero"`
	Serving    []string `json:"serving,omitempty"`

	// Calls counts the calls within Window: the last 3 s, or up to 10 s if there are few calls.
	Calls   CallCounts    `json:"calls"`
	Window  time.Duration `json:"window"`
	Waiting int           `json:"waiting"` // calls that are in the wait queue now

	// RecentFailures counts the calls that have failed within the last half minute. Unlike Impact,
	// it also shows a low failure rate.
	RecentFailures uint64 `json:"recent_failures"`

	// SchedulingDelay is how long the goroutines of this process wait for a processor. It is 0 unless
	// the process is short of CPU, which slows all its calls.
	SchedulingDelay time.Duration `json:"scheduling_delay,omitzero"`

	Endpoints []EndpointStatus `json:"endpoints"` // those in use, in the order of their first use
}

// FailedAttempts counts the attempts that have failed within the window of a ServiceStatus.
type FailedAttempts struct {
	TimedOut, Other uint64
	Downstream      uint64 // of Other, those that the server attributes to a downstream dependency
	Throttled       uint64 // responses such as 429, which are not part of Other
}

// mostlyThrottled reports whether throttling is the main reason why attempts fail.
func (f FailedAttempts) mostlyThrottled() bool {
	return f.Throttled >= minAffectedCalls && f.Throttled > f.TimedOut+f.Other
}

// AffectsCallers reports whether many calls fail or wait.
func AffectsCallers(s *ServiceStatus) bool {
	return s.Impact == ImpactFailing || s.Impact == ImpactDelayed
}

const (
	// recentFailuresPeriod is the time that ServiceStatus.RecentFailures covers.
	recentFailuresPeriod = 30 * time.Second

	// KeepsFailingShare is the share of the calls that must have failed in that time for the status to say
	// that they keep failing. It also takes at least minLastingFailures.
	KeepsFailingShare  = 0.05
	minLastingFailures = 10
)

// LastingFailureShare estimates the share of the calls that have failed within the last half minute.
func LastingFailureShare(s *ServiceStatus) float64 {
	calls := float64(s.Calls.Succeeded+s.Calls.Failed) * recentFailuresPeriod.Seconds() / s.Window.Seconds()
	return float64(s.RecentFailures) / max(calls, 1)
}

// KeepsFailing reports whether calls have been failing for a while, even if too few for ImpactFailing.
func KeepsFailing(s *ServiceStatus) bool {
	return s.Calls.Failed > 0 && s.RecentFailures >= minLastingFailures && LastingFailureShare(s) >= KeepsFailingShare
}

// Troubled reports whether there is a culprit to find.
func Troubled(s *ServiceStatus) bool { return IsFault(s.Cause) || AffectsCallers(s) || KeepsFailing(s) }

// SetCulprit completes a status after Conclude.
func SetCulprit(s *ServiceStatus, c Culprit) {
	s.Culprit = c
	s.Culprit.Chain = slices.Clone(c.Chain) // The program may change its copy.
	s.Summary += CulpritClause(s.Service, &c)
}

// Conclude derives the other fields from Service, Calls, RecentFailures, Waiting, SchedulingDelay and
// Endpoints.
func (s *ServiceStatus) Conclude(failed FailedAttempts) {
	var unhealthy []string
	preferred := false
	for i := range s.Endpoints {
		switch e := &s.Endpoints[i]; {
		case e.Cause != "":
			if e.Cause.severity() > s.Cause.severity() {
				s.Cause = e.Cause
			}
			unhealthy, preferred = append(unhealthy, e.Name), preferred || !e.Spare
			s.DecidedBy = max(s.DecidedBy, e.DecidedBy)
		case e.Serving:
			s.Serving = append(s.Serving, e.Name)
		}
	}
	s.Impact = s.Calls.Impact()
	switch {
	case s.Impact == ImpactIdle && (s.Waiting > 0 || failed.TimedOut+failed.Other >= minAffectedCalls),
		s.Impact == ImpactSucceeding && s.Waiting >= minAffectedCalls:
		s.Impact = ImpactDelayed
	}
	if cause := s.causeOfFailures(failed); cause != "" && !IsFault(s.Cause) {
		s.Cause = cause
		unhealthy = nil
	}
	s.FailedOver = s.Impact == ImpactSucceeding && preferred && len(s.Serving) > 0
	s.Summary = s.sentence(unhealthy)
	if s.Calls.Failed == 0 && s.RecentFailures > 0 {
		s.Summary += fmt.Sprintf(", but %d failed in the last half minute", s.RecentFailures)
	}
	if s.SchedulingDelay > 0 && AffectsCallers(s) {
		s.Summary += "; this process is short of CPU"
	}
}

// causeOfFailures returns why calls fail or wait although no endpoint has a fault, or "".
func (s *ServiceStatus) causeOfFailures(failed FailedAttempts) Cause {
	switch {
	case (AffectsCallers(s) || KeepsFailing(s)) && failed.mostlyThrottled():
		return CauseThrottling
	case s.Impact != ImpactFailing:
		return ""
	case failed.TimedOut > failed.Other:
		return CauseSlow // no endpoint is unresponsive, so some responses do come in time
	case failed.Other > 0:
		return CauseFailing
	}
	return ""
}

// sentence describes the calls within Window, and the given unhealthy endpoints.
func (s *ServiceStatus) sentence(unhealthy []string) string {
	subject, others := s.Service+" is", s.Serving
	switch n := len(unhealthy); {
	case s.Cause == "" && (s.Impact != ImpactSucceeding || s.Calls.Failed > 0):
		return callerClause(s.Impact, s.Calls, nil)
	case n == 0 || n == len(s.Endpoints):
		others = nil
	case n == 1:
		subject = unhealthy[0] + " is"
	default:
		subject = strconv.Itoa(n) + " of " + strconv.Itoa(len(s.Endpoints)) + " endpoints are"
	}
	return Sentence(subject, s.Cause, s.Impact, s.Calls, others)
}

// severity ranks the causes. The most severe one describes a service whose endpoints differ.
func (c Cause) severity() int {
	switch c {
	case "":
		return 0
	case CauseRecovering:
		return 1
	case CauseFailing:
		return 3
	case CauseUnresponsive:
		return 4
	default:
		return 2
	}
}

// Sentence says what is wrong and what callers experience. subject includes the verb, as in "eu is".
// others are the endpoints that serve calls in place of the unhealthy ones.
func Sentence(subject string, cause Cause, impact Impact, calls CallCounts, others []string) string {
	clause := callerClause(impact, calls, others)
	if cause == CauseOverloaded && impact == ImpactSucceeding && len(others) > 0 {
		clause = "excess " + clause
	}
	state := cause.String()
	if len(others) == 0 && calls.Succeeded > 0 {
		state = Phrase(cause)
	}
	return subject + " " + state + "; " + clause
}

// maxNamedEndpoints is how many endpoints a sentence names.
const maxNamedEndpoints = 2

// callerClause says what callers experience, such as "calls go to us and succeed".
func callerClause(impact Impact, calls CallCounts, others []string) string {
	outcome, butSome := " and succeed", ""
	if calls.Failed > 0 {
		butSome = fmt.Sprintf(", and %d of %d fail", calls.Failed, calls.Failed+calls.Succeeded)
		outcome = butSome
	}
	switch {
	case impact == ImpactFailing && calls.Succeeded > calls.Failed:
		return "some calls fail"
	case impact == ImpactFailing:
		return "calls fail"
	case impact == ImpactDelayed:
		return "calls are delayed" + butSome
	case impact != ImpactSucceeding:
		return "no call has completed recently"
	case len(others) > maxNamedEndpoints:
		return "calls go to the other endpoints" + outcome
	case len(others) > 0:
		return "calls go to " + strings.Join(others, " and ") + outcome
	case calls.Failed > 0:
		return fmt.Sprintf("%d of %d calls fail", calls.Failed, calls.Failed+calls.Succeeded)
	}
	return "calls succeed"
}
