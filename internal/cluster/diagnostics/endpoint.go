package diagnostics

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Endpoint describes an endpoint that this process uses: the cluster's view of it, and the
// restrictions that apply in this process.
type Endpoint struct {
	Service string `json:"service"`
	Name    string `json:"name"`

	// Opinion has the admit ratio and the retry mode that apply to the calls of this process, from
	// any source. AdmitRatio stays 1 while only the local breaker is open; see State.
	Opinion

	// State is the effective state of the circuit breaker, from any source: closed, half-open, open
	// or dimmed (throttled). SharedBreaker is true if the cluster's shared breaker is open.
	State         string `json:"state"`
	SharedBreaker bool   `json:"shared_breaker,omitzero"`

	// Cause is what is wrong with the endpoint. It is empty if the endpoint is healthy.
	Cause inspect.Cause `json:"cause,omitempty"`

	// RetriesDecidedBy is the source of the retry restriction: "local", "cluster" or "operator".
	RetriesDecidedBy string `json:"retries_decided_by"`

	// Limit is this process's adaptive concurrency limit for the endpoint. It is 0, meaning no
	// limit, until latency exceeds the target. InFlight is the number of in-flight requests,
	// excluding long-lived ones such as streams.
	Limit    int `json:"window"`
	InFlight int `json:"under_way"`
	// Reason is why calls are restricted. Cause gives the same in standard terms. The values are:
	//
	//   - "well": calls are not restricted
	//   - "answers are late": latency is above the target
	//   - "nobody is answered": the endpoint is unresponsive
	//   - "all attempts fail": the endpoint responds only with errors
	//   - "many calls at once": a traffic spike in this process
	//   - "refused for load": the endpoint is overloaded, or throttles all requests
	//   - "fails its health check": another endpoint passes it
	//   - "an operator decides": an override applies
	Reason string `json:"reason"`

	// Classes is the admit ratio for each criticality class or, in shadow mode, the ratio that
	// would apply. It is zero unless the classes differ.
	Classes model.ClassShares `json:"classes,omitzero"`
	// SpikeAdmitRatio is the admit ratio during a traffic spike: this process's request rate has suddenly
	// grown to several times the usual one while the service is overloaded. It is 0 otherwise.
	SpikeAdmitRatio float64 `json:"surge,omitzero"`
	// Shadow is what would be in force if this process followed the cluster. It is nil unless the
	// process is in shadow mode, in which it decides by itself, as without a cluster.
	Shadow *Opinion `json:"shadow,omitempty"`
	// Spill is 1 if the endpoint currently accepts spillover, that is, calls of this process that
	// failed or were refused at another endpoint. It is 0 otherwise.
	Spill float64 `json:"spill"`

	// DecidedBy is the source of the restriction or ejection, as in errors and metrics: "cluster",
	// "operator" or "local". It is "local" if nothing is restricted. Evidence is what the cluster
	// has observed, and Age is the age of that evidence.
	DecidedBy string           `json:"decided_by"`
	Evidence  inspect.Evidence `json:"evidence,omitzero"`
	Age       time.Duration    `json:"age,omitzero"`

	// Began is the evidence on which the restriction began, and For is the time since then. Both
	// are zero if Evidence is about as old.
	Began inspect.Evidence `json:"began,omitzero"`
	For   time.Duration    `json:"for,omitzero"`

	// Override is the operator's override that determines the state, if any. Routing is the
	// override that moves calls to or away from this endpoint.
	Override *inspect.Override `json:"override,omitempty"`
	Routing  *inspect.Override `json:"routing,omitempty"`

	// Pushback is the remaining time for which retries must wait because the endpoint has asked two
	// members to back off, for example with Retry-After. It is 0 otherwise. First attempts do not
	// wait.
	Pushback time.Duration `json:"pushback"`

	// Ejection describes the endpoint's ejection by outlier detection: first attempts skip it
	// because equally near endpoints perform much better. Either the cluster or this process
	// decides that.
	Ejection model.Avoidance `json:"avoided,omitzero"`

	// Part is the endpoint's weight after load balancing: the fraction that it gets of its
	// configured share of this process's first attempts.
	Part model.Part `json:"part,omitzero"`

	// Speed is the endpoint's current latency, together with its usual latency.
	Speed model.Speed `json:"speed,omitzero"`

	// Breaker is the state of this process's own breaker: closed, half-open or open. It is closed
	// while the cluster or an operator decides instead of the breaker.
	Breaker string `json:"breaker"`

	// Because is the cause chain, naming the downstream dependency at fault, that most failed
	// responses to this process carried in the last ten seconds.
	Because model.Because `json:"because,omitzero"`

	Fresh int `json:"fresh"` // aggregators whose verdict is fresh, at most three

	// OwnPathBroken is true if this process cannot reach the endpoint although the cluster has
	// recent reports about it and finds it healthy.
	OwnPathBroken bool `json:"own_path_broken"`
}

// Opinion is an admit ratio and a retry mode for an endpoint.
type Opinion struct {
	AdmitRatio float64 `json:"phi"`     // admit ratio: the fraction of first attempts allowed, 0 to 1
	Retries    string  `json:"retries"` // retries allowed: all, ratio (as earned by first attempts) or none
}

// Verdict is one aggregator's decision about an endpoint, as this member last received it. An
// aggregator is one of the three members that collect the cluster's reports about a service.
type Verdict struct {
	Service    string `json:"service"`
	Endpoint   string `json:"endpoint"`
	Aggregator string `json:"steward"` // name of the aggregator
	State      string `json:"state"`   // closed, not-load or dim (throttled)
	Opinion
	BreakerOpen bool          `json:"breaker_open,omitzero"` // the aggregator votes to open the shared breaker
	Age         time.Duration `json:"age"`                   // time since the aggregator decided
	Fresh       bool          `json:"fresh"`                 // not expired; what two fresh verdicts agree on applies
}

// Decision is a change in how this process treats an endpoint.
type Decision struct {
	Service string `json:"service"`
	model.Decision
}

// Budget is the retry budget of a service.
type Budget struct {
	Service string `json:"service"`
	inspect.BudgetStats
	Burns uint64 `json:"burns"` // how often the cluster has asked for the budget to be emptied
}

// Queue describes the calls to a service that are waiting in this process; see
// failover.QueueConfig. If several groups call the service, it covers the queues of all of them.
type Queue struct {
	Service string `json:"service"`
	Waiting int    `json:"waiting"` // how many calls wait

	// Reason says why most of them wait: unavailable, concurrency_limit, throttled or dependency.
	// See inspect.WaitReason.
	Reason string `json:"reason"`

	// LongestWait is the time since the oldest of them first joined the queue.
	LongestWait time.Duration `json:"longest_wait"`
}
