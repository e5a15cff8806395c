package inspect

// Fault is the reason why outlier detection has ejected an endpoint.
type Fault uint8

// The faults.
const (
	FaultNone  Fault = iota
	FaultFails       // its error rate is higher than its siblings'
	FaultHangs       // it is unresponsive: in-flight attempts accumulate
	FaultSlow        // its latency is several times that of its siblings
)

// String returns the name of the fault: none, fails, hangs or slow.
func (f Fault) String() string {
	if f > FaultSlow {
		return "unknown"
	}
	return [...]string{"none", "fails", "hangs", "slow"}[f]
}

// MarshalText encodes the fault as its name.
func (f Fault) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText decodes the name of a fault. A fault added by a later release is decoded as a value
// whose name is "unknown".
func (f *Fault) UnmarshalText(text []byte) error {
	*f = named(text, FaultSlow, FaultSlow+1)
	return nil
}

// Cause is what is wrong with an endpoint. The empty Cause means that it is healthy.
//
// Routing, the status, the log and the console all read one state of an endpoint. The first case that applies
// gives its cause:
//
//   - An operator restricts it: override.
//   - The shared breaker is open: failing, or unresponsive for timeouts.
//   - Responses are missing: unresponsive.
//   - The concurrency limit throttles a traffic spike of this process: traffic_spike.
//   - Almost all of the cluster's attempts fail, or the endpoint is ejected: failing, unresponsive or slow. It
//     is recovering if it is still ejected, but its latest attempts succeed.
//   - The cluster or the concurrency limit sheds load: overloaded.
//   - Attempts keep failing: failing or unresponsive.
//   - It asks all requests to pause: throttling.
//   - It fails a health check that another endpoint passes: health_check.
//   - The cluster stops retries: overloaded.
//   - Its breaker is half-open after a recent failure, or most of its latest calls were shed: failing or
//     overloaded.
//   - At least a tenth of its attempts keep failing, even if retries hide that: failing, or slow for timeouts.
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
