package gossip

import "github.com/murmuration-go/murmuration/gossip/membership"

// Cluster is this process's membership of a cluster, as returned by [Join]. Its methods are safe
// for concurrent use. A nil or zero Cluster means "no cluster", and all methods work on it.
//
// The methods are summarized here. [membership.Cluster] documents them in full, because go doc does
// not follow an alias. For example:
//
//	go doc gossip/membership Cluster.Members
//
// Lifecycle:
//
//	// Leave announces that this member is leaving; call it before Close.
//	func (c *Cluster) Leave(ctx context.Context) error
//
//	// Close closes the sockets and waits for all goroutines.
//	func (c *Cluster) Close() error
//
//	// Suspend makes this process follow only its local rules: the kill switch.
//	func (c *Cluster) Suspend()
//
//	// Resume ends Suspend.
//	func (c *Cluster) Resume()
//
//	// SetKeys rotates the encryption keys without a restart.
//	func (c *Cluster) SetKeys(keys [][]byte) error
//
// Membership:
//
//	// Name returns the name of the cluster.
//	func (c *Cluster) Name() string
//
//	// Addr returns the address that other members can use as a seed.
//	func (c *Cluster) Addr() string
//
//	// Zone returns Config.Zone.
//	func (c *Cluster) Zone() string
//
//	// Members returns the live members, including this one.
//	func (c *Cluster) Members() []Member
//
//	// Health returns the state of the coordination itself.
//	func (c *Cluster) Health() Health
//
//	// Probe tests the connectivity and compares the policies of all members.
//	func (c *Cluster) Probe(ctx context.Context) Probed
//
// Services and endpoints:
//
//	// Services returns what the callers of each service experience.
//	func (c *Cluster) Services() []ServiceStatus
//
//	// Endpoints returns the endpoints in use and their restrictions.
//	func (c *Cluster) Endpoints() []Endpoint
//
//	// Budgets returns the retry budgets that take part in the cluster.
//	func (c *Cluster) Budgets() []Budget
//
//	// Queues describes the calls that are waiting in this process.
//	func (c *Cluster) Queues() []Queue
//
//	// Active returns the state of the active/passive groups.
//	func (c *Cluster) Active() []Active
//
//	// Verdicts returns the aggregators' verdicts; History starts their recording.
//	func (c *Cluster) Verdicts() []Verdict
//
//	// CoordService returns a service's shared state to retry, breaker and failover.
//	func (c *Cluster) CoordService(name string) coord.Service
//
// History:
//
//	// Decisions returns this process's latest n decisions.
//	func (c *Cluster) Decisions(n int) []Decision
//
//	// History returns up to 15 minutes of data; the first call starts the recording.
//	func (c *Cluster) History(service string, since time.Time) History
//
//	// Incidents returns the last 100 completed incidents.
//	func (c *Cluster) Incidents() []Incident
//
//	// OngoingIncidents returns interim records; History starts their recording.
//	func (c *Cluster) OngoingIncidents() []Incident
//
// Overrides:
//
//	// PlaceOverride applies the result of SignOverride and broadcasts it.
//	func (c *Cluster) PlaceOverride(signed []byte) (Override, error)
//
//	// Overrides returns the overrides in force.
//	func (c *Cluster) Overrides() []Override
//
//	// SetOperators replaces the operators' keys without a restart.
//	func (c *Cluster) SetOperators(operators []ed25519.PublicKey) error
type Cluster = membership.Cluster

// These aliases let programs use the types of package [membership] without importing it. That
// package documents their fields and methods.
type (
	// Hooks are optional callbacks for changes in the cluster.
	Hooks = membership.Hooks
	// Member is a live member of the cluster.
	Member = membership.Member
	// Health is the state of the coordination itself.
	Health = membership.Health
	// Mode says how far a member can rely on the cluster.
	Mode = membership.Mode
	// Trouble is the diagnosis for a service whose calls fail.
	Trouble = membership.Trouble
	// Seed is the result of the last round of joining for one of Config.Seeds.
	Seed = membership.Seed
	// Disagreement is a fresh verdict that differs from what two aggregators agree on.
	Disagreement = membership.Disagreement
	// Drift is a service for which the replicas of a program have different policies.
	Drift = membership.Drift
	// TimeoutFault is a service with an unsuitable AttemptTimeout.
	TimeoutFault = membership.TimeoutFault
	// Unreachable is a path to another member that does not work.
	Unreachable = membership.Unreachable
	// Probed is the result of Cluster.Probe.
	Probed = membership.Probed
	// Endpoint describes an endpoint that this process uses, and the restrictions that apply to it.
	Endpoint = membership.Endpoint
	// ServiceStatus says what the callers of a service experience; see failover.Status.
	ServiceStatus = membership.ServiceStatus
	// Opinion is an admit ratio and a retry mode for an endpoint.
	Opinion = membership.Opinion
	// Verdict is one aggregator's decision about an endpoint.
	Verdict = membership.Verdict
	// Decision is a change in how this process treats an endpoint.
	Decision = membership.Decision
	// Budget is the retry budget of a service in this process.
	Budget = membership.Budget
	// Active says which endpoint of an active/passive group is in use.
	Active = membership.Active
	// Queue describes the calls to a service that are waiting in this process.
	Queue = membership.Queue
	// Evidence says what a decision of the cluster is based on; see breaker.Evidence.
	Evidence = membership.Evidence
	// Grant is always zero.
	Grant = membership.Grant
	// Avoidance describes an ejection by outlier detection; see breaker.Avoidance.
	Avoidance = membership.Avoidance
	// Part is an endpoint's weight after load balancing; see breaker.Part.
	Part = membership.Part
	// ClassShares has an admit ratio for each criticality class; see breaker.ClassShares.
	ClassShares = membership.ClassShares
	// Speed is the latency of an endpoint's successful attempts; see breaker.Speed.
	Speed = membership.Speed
	// Because is the cause chain in most of an endpoint's failed responses; see breaker.Because.
	Because = membership.Because
	// RootCause is a place at which failures in the cluster begin; see Health.RootCauses.
	RootCause = membership.RootCause
	// Override is an operator's signed instruction about a service or one of its endpoints.
	Override = membership.Override
	// OverrideKind is the action of an override.
	OverrideKind = membership.OverrideKind
	// History is what has happened at the endpoints that this process uses.
	History = membership.History
	// Series is the history of one endpoint.
	Series = membership.Series
	// Point is what happened at an endpoint within about a second.
	Point = membership.Point
	// Incident is one process's record of an incident at one endpoint.
	Incident = membership.Incident
	// IncidentCalls counts the outcomes of the calls during an incident.
	IncidentCalls = membership.IncidentCalls
	// IncidentCallers says what the callers of the service experienced during an incident.
	IncidentCallers = membership.IncidentCallers
	// IncidentWould counts what the cluster would have done with calls made in shadow mode.
	IncidentWould = membership.IncidentWould
	// IncidentPoint is one interval of an incident's timeline.
	IncidentPoint = membership.IncidentPoint
	// Blame counts the failed responses that carried the same cause chain.
	Blame = membership.Blame
	// Missed counts calls that a process diverted to another endpoint by its local rules.
	Missed = membership.Missed
	// Spared counts the attempts that the cluster would have refused.
	Spared = membership.Spared
	// ClassCounts counts calls by criticality class.
	ClassCounts = membership.ClassCounts
)

// The modes, from no coordination to full coordination.
const (
	ModeAlone       = membership.ModeAlone
	ModeDegraded    = membership.ModeDegraded
	ModeCoordinated = membership.ModeCoordinated
)
