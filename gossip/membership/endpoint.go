package membership

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Endpoint is an endpoint that this process uses, as the cluster sees it, and what this process does about it.
type Endpoint struct {
	Service string `json:"service"`
	Name    string `json:"name"`

	// Opinion has the admit ratio and the retry mode that apply to the calls of this process,
	// whoever has decided them. Phi stays 1 while only the local breaker is open; see State.
	Opinion

	// State is the state of the circuit breaker as callers meet it, whoever has decided it: closed,
	// half-open, open or dimmed (throttled). SharedBreaker says that the breaker that the members
	// share is open.
	State         string `json:"state"`
	SharedBreaker bool   `json:"shared_breaker,omitzero"`

	// Cause is what is wrong with the endpoint. It is empty if the endpoint is healthy.
	Cause Cause `json:"cause,omitempty"`

	// RetriesDecidedBy is who restricts retries: "local", "cluster" or "operator".
	RetriesDecidedBy string `json:"retries_decided_by"`

	// Window is how many calls this process may have under way there, so that they are answered in time. It is 0 while there is
	// no limit: until answers are late. UnderWay is how many there are, without those that wait by their nature, like streams.
	Window   int `json:"window"`
	UnderWay int `json:"under_way"`
	// Reason says why calls are held back: "answers are late", "nobody is answered", "all attempts fail",
	// "many calls at once" (this process
	// suddenly makes several times as many as usual), "refused for load" or "an operator decides". It is "well" if they are not.
	Reason string `json:"reason"`

	// Classes is the fraction of the first attempts of each class that may go or, in shadow mode, that could. It is zero
	// unless they differ.
	Classes ClassShares `json:"classes,omitzero"`
	// Surge is the share of its first attempts that this process keeps to, because it suddenly wants to make several times as
	// many as usual while the service is strained. It is 0 if it does not.
	Surge float64 `json:"surge,omitzero"`
	// Shadow is what would be in force if this process followed the cluster. It is nil unless the
	// process is in shadow mode, in which it decides by itself, as without a cluster.
	Shadow *Opinion `json:"shadow,omitempty"`
	// Spill is 1 if a call of this process may come here now after it failed or was refused at another endpoint, and else 0.
	Spill float64 `json:"spill"`

	// DecidedBy is who restricts or ejects the endpoint, as in errors and metrics: "cluster",
	// "operator" or "local". It is "local" if nothing is restricted. Evidence is what the cluster has
	// observed, and Age is how old that is.
	DecidedBy string        `json:"decided_by"`
	Evidence  Evidence      `json:"evidence,omitzero"`
	Age       time.Duration `json:"age,omitzero"`

	// Began is the evidence on which the endpoint began to be restricted, and For how long ago that was. They are zero if
	// Evidence is hardly later.
	Began Evidence      `json:"began,omitzero"`
	For   time.Duration `json:"for,omitzero"`

	// Override is the operator's order that decided, if there is one. Routing is the order that
	// moves calls away from this endpoint or to it.
	Override *Override `json:"override,omitempty"`
	Routing  *Override `json:"routing,omitempty"`

	// Pushback is how much longer retries must wait because the endpoint has asked two members
	// for a pause, for example by Retry-After. It is 0 if it has not. First attempts do not wait.
	Pushback time.Duration `json:"pushback"`

	// Grant is always zero.
	Grant Grant `json:"grant,omitzero"`

	// Avoided says whether first attempts avoid the endpoint, because others that are equally near do
	// much better. The cluster decides that, or this process alone.
	Avoided Avoidance `json:"avoided,omitzero"`

	// Part is how much of its part of this process's first attempts the endpoint gets.
	Part Part `json:"part,omitzero"`

	// Speed is how long the endpoint takes, beside what it usually takes.
	Speed Speed `json:"speed,omitzero"`

	// Breaker is the state of this process's own breaker: closed, half-open or open. It is closed
	// while the cluster or an operator decides instead of the breaker.
	Breaker string `json:"breaker"`

	// Because says what most failed answers of the last ten seconds, to this process, say about whose call failed.
	Because Because `json:"because,omitzero"`

	Fresh int `json:"fresh"` // stewards whose verdict is fresh, at most three

	// OwnPathBroken says that this process fails to reach the endpoint although the cluster has
	// recent reports about it and finds nothing wrong.
	OwnPathBroken bool `json:"own_path_broken"`
}

// ServiceStatus says what the callers of a service experience in this process, and why.
// See failover.Status for its fields.
type ServiceStatus = model.ServiceStatus

// Cause is what is wrong with an endpoint. See failover.Cause for its values.
type Cause = model.Cause

// Opinion says which calls may go to an endpoint.
type Opinion struct {
	Phi     float64 `json:"phi"`     // fraction of first attempts that may go, 0 to 1
	Retries string  `json:"retries"` // which retries may go: all, ratio (those that first attempts have earned) or none
}

// Verdict is what a steward has decided about an endpoint, as this member has heard it.
type Verdict struct {
	Service  string `json:"service"`
	Endpoint string `json:"endpoint"`
	Steward  string `json:"steward"` // name of the member that gave the verdict
	State    string `json:"state"`   // closed, not-load or dim
	Opinion
	BreakerOpen bool          `json:"breaker_open,omitzero"` // the shared circuit breaker is to be open
	Age         time.Duration `json:"age"`                   // time since the steward decided
	Fresh       bool          `json:"fresh"`                 // the verdict counts; what two fresh verdicts agree on is in force
}

// Decision is a change in how this process treats an endpoint. Its embedded Decision has
//
//	At       time.Time      // when it was decided
//	Endpoint string         // which the decision is about
//	Source   breaker.Source // who decided; local also when the cluster or an operator ceases to
//	State    string         // closed, half-open, open or dimmed
//	Phi      float64        // fraction of first tries that may go
//	Retries  breaker.Mode   // which retries may go
//	Evidence Evidence       // what it rests on
//	Age      time.Duration  // of the evidence, when it was decided
//	Override *Override      // of an operator that counts
//	Routing  *Override      // by which an operator has calls move
//	Avoided  *Avoidance     // set if first attempts begin to avoid it, or cease to (Share 0); the rest is as before
type Decision struct {
	Service string `json:"service"`
	model.Decision
}

// Budget is the retry budget of a service. Its embedded BudgetStats say what became of this process's
// tokens since the budget was made, and their field Fleet describes the budget of all replicas. See
// retry.BudgetStats and retry.FleetBudget.
//
//	Tokens   float64 // held now; negative is a debt
//	Start    float64 // held when it was made
//	Earned   float64 // by first attempts, and by calls that succeeded
//	Minted   float64 // of the stipend
//	Borrowed float64 // from the fleet's pool
//	Spent    float64 // on retries that were sent, or are about to be
//	Lent     float64 // to the fleet's pool
//	Burned   float64 // by the cluster's verdicts
//	Cut      float64 // beyond what the budget may hold, and not lent
//	Asked    uint64  // requests to the stewards for tokens
//	Short    uint64  // those of them that were not granted in full
//	Earns    float64 // by the next first attempt, without what its success pays; 0 while there are no retries
//	Reserve  float64 // the part of Tokens that is spent only if the stewards cannot be reached
//	Fleet    retry.FleetBudget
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

	// Reason says why most of them wait: unavailable, concurrency_limit, traffic_spike, throttled
	// or dependency. See retry.WaitReason.
	Reason string `json:"reason"`

	// LongestWait is the time since the oldest of them first joined the queue.
	LongestWait time.Duration `json:"longest_wait"`
}

// Evidence says what a decision of the cluster is based on. See breaker.Evidence for its fields.
type Evidence = model.Evidence

// Grant is always zero. Members of earlier releases were granted retries. See breaker.Grant for its fields.
type Grant = model.Grant

// Avoidance says that first attempts avoid an endpoint, and why. See breaker.Avoidance for its fields.
type Avoidance = model.Avoidance

// Part is how much an endpoint gets of the first attempts that its weight gives it; see breaker.Part.
type Part = model.Part

// ClassShares has a share for each class of calls. See breaker.ClassShares for its fields.
type ClassShares = model.ClassShares

// Speed is how long an endpoint takes for the attempts that succeed. See breaker.Speed for its fields.
type Speed = model.Speed

// Because says what most failed answers of an endpoint name. See breaker.Because for its fields.
type Because = model.Because

// Override is an operator's order about a service or one of its endpoints. It overrules the
// cluster and the local breakers of all members until it expires or is revoked. It never allows
// more retries than the budget has tokens for.
//
//	ID       string       // 32 hexadecimal digits
//	Version  uint64       // the highest of an ID counts
//	Kind     OverrideKind // what is ordered
//	Service  string       // that it is about
//	Endpoint string       // "": all of the service
//	Author   string       // who orders it; refusals name them
//	Reason   string       // for those who wonder
//	Issued   time.Time    // when it was ordered
//	Expires  time.Time    // when it ends, a day later at most
//	Revoked  bool         // it is not in force any more
//	Key      string       // which key signed it: the beginning of its hash, told by who took it
//
// To revoke an override, sign and place what its method Revocation returns.
//
// Members keep overrides in memory only. They remember a revocation for a day, so that nobody can
// place the revoked override again. If all members are stopped at the same time, they forget
// both, and somebody who kept a copy of a revoked override can place it again until it expires.
// So give overrides a short life.
type Override = model.Override

// OverrideKind says what an operator orders. Members of a later release may know kinds that this
// version does not; the method Known tells.
type OverrideKind = model.OverrideKind
