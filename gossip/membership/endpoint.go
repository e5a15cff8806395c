package membership

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Endpoint describes an endpoint that this process uses: the cluster's view of it, and the
// restrictions that apply in this process.
type Endpoint struct {
	Service string `json:"service"`
	Name    string `json:"name"`

	// Opinion has the admit ratio and the retry mode that apply to the calls of this process, from
	// any source. Phi stays 1 while only the local breaker is open; see State.
	Opinion

	// State is the effective state of the circuit breaker, from any source: closed, half-open, open
	// or dimmed (throttled). SharedBreaker is true if the cluster's shared breaker is open.
	State         string `json:"state"`
	SharedBreaker bool   `json:"shared_breaker,omitzero"`

	// Cause is what is wrong with the endpoint. It is empty if the endpoint is healthy.
	Cause Cause `json:"cause,omitempty"`

	// RetriesDecidedBy is the source of the retry restriction: "local", "cluster" or "operator".
	RetriesDecidedBy string `json:"retries_decided_by"`

	// Window is this process's adaptive concurrency limit for the endpoint. It is 0, meaning no
	// limit, until latency exceeds the target. UnderWay is the number of in-flight requests,
	// excluding long-lived ones such as streams.
	Window   int `json:"window"`
	UnderWay int `json:"under_way"`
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
	Classes ClassShares `json:"classes,omitzero"`
	// Surge is the admit ratio during a traffic spike: this process's request rate has suddenly
	// grown to several times the usual one while the service is overloaded. It is 0 otherwise.
	Surge float64 `json:"surge,omitzero"`
	// Shadow is what would be in force if this process followed the cluster. It is nil unless the
	// process is in shadow mode, in which it decides by itself, as without a cluster.
	Shadow *Opinion `json:"shadow,omitempty"`
	// Spill is 1 if the endpoint currently accepts spillover, that is, calls of this process that
	// failed or were refused at another endpoint. It is 0 otherwise.
	Spill float64 `json:"spill"`

	// DecidedBy is the source of the restriction or ejection, as in errors and metrics: "cluster",
	// "operator" or "local". It is "local" if nothing is restricted. Evidence is what the cluster
	// has observed, and Age is the age of that evidence.
	DecidedBy string        `json:"decided_by"`
	Evidence  Evidence      `json:"evidence,omitzero"`
	Age       time.Duration `json:"age,omitzero"`

	// Began is the evidence on which the restriction began, and For is the time since then. Both
	// are zero if Evidence is about as old.
	Began Evidence      `json:"began,omitzero"`
	For   time.Duration `json:"for,omitzero"`

	// Override is the operator's override that determines the state, if any. Routing is the
	// override that moves calls to or away from this endpoint.
	Override *Override `json:"override,omitempty"`
	Routing  *Override `json:"routing,omitempty"`

	// Pushback is the remaining time for which retries must wait because the endpoint has asked two
	// members to back off, for example with Retry-After. It is 0 otherwise. First attempts do not
	// wait.
	Pushback time.Duration `json:"pushback"`

	// Grant is always zero.
	Grant Grant `json:"grant,omitzero"`

	// Avoided describes the endpoint's ejection by outlier detection: first attempts skip it
	// because equally near endpoints perform much better. Either the cluster or this process
	// decides that.
	Avoided Avoidance `json:"avoided,omitzero"`

	// Part is the endpoint's weight after load balancing: the fraction that it gets of its
	// configured share of this process's first attempts.
	Part Part `json:"part,omitzero"`

	// Speed is the endpoint's current latency, together with its usual latency.
	Speed Speed `json:"speed,omitzero"`

	// Breaker is the state of this process's own breaker: closed, half-open or open. It is closed
	// while the cluster or an operator decides instead of the breaker.
	Breaker string `json:"breaker"`

	// Because is the cause chain, naming the downstream dependency at fault, that most failed
	// responses to this process carried in the last ten seconds.
	Because Because `json:"because,omitzero"`

	Fresh int `json:"fresh"` // aggregators whose verdict is fresh, at most three

	// OwnPathBroken is true if this process cannot reach the endpoint although the cluster has
	// recent reports about it and finds it healthy.
	OwnPathBroken bool `json:"own_path_broken"`
}

// ServiceStatus says what the callers of a service experience in this process, and why.
// See failover.Status for its fields.
type ServiceStatus = model.ServiceStatus

// Cause is what is wrong with an endpoint. See failover.Cause for its values.
type Cause = model.Cause

// Opinion is an admit ratio and a retry mode for an endpoint.
type Opinion struct {
	Phi     float64 `json:"phi"`     // admit ratio: the fraction of first attempts allowed, 0 to 1
	Retries string  `json:"retries"` // retries allowed: all, ratio (as earned by first attempts) or none
}

// Verdict is one aggregator's decision about an endpoint, as this member last received it. An
// aggregator is one of the three members that collect the cluster's reports about a service.
type Verdict struct {
	Service  string `json:"service"`
	Endpoint string `json:"endpoint"`
	Steward  string `json:"steward"` // name of the aggregator
	State    string `json:"state"`   // closed, not-load or dim (throttled)
	Opinion
	BreakerOpen bool          `json:"breaker_open,omitzero"` // the aggregator votes to open the shared breaker
	Age         time.Duration `json:"age"`                   // time since the aggregator decided
	Fresh       bool          `json:"fresh"`                 // not expired; what two fresh verdicts agree on applies
}

// Decision is a change in how this process treats an endpoint. Its embedded Decision has
//
//	At       time.Time      // when the decision was made
//	Endpoint string         // the endpoint that it applies to
//	Source   breaker.Source // who decided; local when the cluster or an operator stops deciding
//	State    string         // closed, half-open, open or dimmed (throttled)
//	Phi      float64        // admit ratio: fraction of first attempts that may be sent
//	Retries  breaker.Mode   // which retries may be sent
//	Evidence Evidence       // what the decision is based on
//	Age      time.Duration  // age of the evidence at the time of the decision
//	Override *Override      // the override that applies, if any
//	Routing  *Override      // the override that redirects calls, if any
//	// Avoided is set if the decision ejects the endpoint, or ends its ejection (Share is then 0).
//	// The other restrictions are unchanged by such a decision.
//	Avoided *Avoidance
//	// SharedBreaker is set if the shared circuit breaker is open. Phi then only stands for the probes.
//	SharedBreaker bool
type Decision struct {
	Service string `json:"service"`
	model.Decision
}

// Budget is the retry budget of a service. Its embedded BudgetStats account for this process's
// tokens since the budget was created, and their field Fleet describes the budget of all replicas.
// See retry.BudgetStats and retry.FleetBudget.
//
//	Tokens   float64 // current balance; negative is a debt
//	Start    float64 // initial balance
//	Earned   float64 // earned by first attempts and by successful calls
//	Minted   float64 // added at the base retry rate
//	Borrowed float64 // borrowed from the fleet's pool
//	Spent    float64 // spent on retries that were sent, or are about to be
//	Lent     float64 // lent to the fleet's pool
//	Burned   float64 // discarded because of the cluster's verdicts
//	Cut      float64 // discarded because the bucket was full, and not lent
//	Asked    uint64  // token requests sent to the aggregators
//	Short    uint64  // token requests that were not granted in full
//	// Earns is the number of tokens that the next first attempt earns, not counting the reward for
//	// its success. It is 0 while retries are not allowed.
//	Earns float64
//	// Reserve is the part of Tokens that is spent only if the aggregators cannot be reached.
//	Reserve float64
//	// Fleet describes the budget that the replicas share.
//	Fleet retry.FleetBudget
type Budget struct {
	Service string `json:"service"`
	coord.BudgetStats
	Burns uint64 `json:"burns"` // how often the cluster has asked for the budget to be emptied
}

// Queue describes the calls to a service that are waiting in this process; see
// failover.QueueConfig. If several groups call the service, it covers the queues of all of them.
type Queue struct {
	Service string `json:"service"`
	Waiting int    `json:"waiting"` // how many calls wait

	// Reason says why most of them wait: unavailable, concurrency_limit, throttled or dependency.
	// See retry.WaitReason.
	Reason string `json:"reason"`

	// LongestWait is the time since the oldest of them first joined the queue.
	LongestWait time.Duration `json:"longest_wait"`
}

// Evidence says what a decision of the cluster is based on. See breaker.Evidence for its fields.
type Evidence = model.Evidence

// Grant is always zero. Only members of earlier releases are granted retries.
// See breaker.Grant for its fields.
type Grant = model.Grant

// Avoidance describes an ejection by outlier detection. See breaker.Avoidance for its fields.
type Avoidance = model.Avoidance

// Part is an endpoint's weight after load balancing; see breaker.Part.
type Part = model.Part

// ClassShares has an admit ratio for each criticality class.
// See breaker.ClassShares for its fields.
type ClassShares = model.ClassShares

// Speed is the latency of an endpoint's successful attempts. See breaker.Speed for its fields.
type Speed = model.Speed

// Because is the cause chain in most of an endpoint's failed responses.
// See breaker.Because for its fields.
type Because = model.Because

// Override is an operator's signed instruction about a service or one of its endpoints. It takes
// precedence over the cluster and the local breakers of all members until it expires or is revoked.
// It never allows more retries than the budget has tokens for.
//
//	ID       string       // 32 hexadecimal digits
//	Version  uint64       // the highest version of an ID applies
//	Kind     OverrideKind // what the override does
//	Service  string       // the service that it applies to
//	Endpoint string       // the endpoint; "" for the whole service
//	Author   string       // who issued it; named in the errors of refused calls
//	Reason   string       // the author's explanation
//	Issued   time.Time    // when it was issued
//	Expires  time.Time    // when it ends, at most a day after Issued
//	Revoked  bool         // it was ended before it expired
//	Key      string       // hash prefix of the signing key, set by the receiving member
//
// To revoke an override, sign and place what its method Revocation returns.
//
// Members keep overrides in memory only. They remember a revocation for a day, so that the revoked
// override cannot be replayed. If all members stop at the same time, they forget both, and a saved
// copy of a revoked override can be placed again until it expires. Give overrides a short lifetime
// for that reason.
type Override = model.Override

// OverrideKind is the action of an override. Members of a later release may use kinds that this
// version does not know, for which the method Known returns false.
type OverrideKind = model.OverrideKind
