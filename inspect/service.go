package inspect

import "time"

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

// Service describes what the callers of a service experience in one process, and why. The log, incident
// records, metrics and the console are made from the same value.
//
// Without a group, the failed calls are those of retry.Do if it has a budget with the service and the cluster.
// With only a breaker, they are estimates. The cause CauseRecovering is no fault.
type Service struct {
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

	Endpoints []Endpoint `json:"endpoints"` // those in use, in the order of their first use
}
