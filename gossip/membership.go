package gossip

import "github.com/murmuration-go/murmuration/gossip/membership"

// Package [membership] has the fields and methods of these types.
type (
	// Cluster is this process's membership of a cluster.
	Cluster = membership.Cluster
	// Hooks are optional functions that are called when something changes.
	Hooks = membership.Hooks
	// Member is a live member of the cluster.
	Member = membership.Member
	// Health is the state of the coordination itself.
	Health = membership.Health
	// Mode says how far a member can rely on the cluster.
	Mode = membership.Mode
	// Trouble is what is wrong with a service whose calls fail.
	Trouble = membership.Trouble
	// Seed is the result of the last round of joining for one of Config.Seeds.
	Seed = membership.Seed
	// Disagreement is a fresh verdict that differs from what two aggregators agree on.
	Disagreement = membership.Disagreement
	// Drift is a service for which the replicas of a program have different policies.
	Drift = membership.Drift
	// TimeoutFault is a service whose AttemptTimeout does not suit.
	TimeoutFault = membership.TimeoutFault
	// Unreachable is a path to another member that does not work.
	Unreachable = membership.Unreachable
	// Probed is what Cluster.Probe has found out.
	Probed = membership.Probed
	// Endpoint is an endpoint that this process uses, and what it does about it.
	Endpoint = membership.Endpoint
	// ServiceStatus says what the callers of a service experience; see failover.Status.
	ServiceStatus = membership.ServiceStatus
	// Opinion says which calls may go to an endpoint.
	Opinion = membership.Opinion
	// Verdict is what a steward has decided about an endpoint.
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
	// Avoidance says that first attempts avoid an endpoint; see breaker.Avoidance.
	Avoidance = membership.Avoidance
	// Part is how much an endpoint gets of the first attempts that its weight gives it.
	Part = membership.Part
	// ClassShares has a share for each class of calls; see breaker.ClassShares.
	ClassShares = membership.ClassShares
	// Speed is how long an endpoint takes for the attempts that succeed; see breaker.Speed.
	Speed = membership.Speed
	// Because says what most failed answers of an endpoint name; see breaker.Because.
	Because = membership.Because
	// Override is an operator's order about a service or one of its endpoints.
	Override = membership.Override
	// OverrideKind says what an operator orders.
	OverrideKind = membership.OverrideKind
	// History is what has happened at the endpoints that this process uses.
	History = membership.History
	// Series is the history of one endpoint.
	Series = membership.Series
	// Point is what happened at an endpoint within about a second.
	Point = membership.Point
	// Incident is what one process saw of an incident of one endpoint.
	Incident = membership.Incident
	// IncidentCalls counts what became of the calls during an incident.
	IncidentCalls = membership.IncidentCalls
	// IncidentCallers says what the callers of the service experienced during an incident.
	IncidentCallers = membership.IncidentCallers
	// IncidentWould counts what would have become of calls that were made in shadow mode.
	IncidentWould = membership.IncidentWould
	// IncidentPoint is a part of the course of an incident.
	IncidentPoint = membership.IncidentPoint
	// Blame counts failed answers that say the same about whose call failed.
	Blame = membership.Blame
	// Missed counts calls that a process sent to another endpoint by itself.
	Missed = membership.Missed
	// Spared counts attempts that the cluster would not have let go.
	Spared = membership.Spared
	// ClassCounts counts calls of each class.
	ClassCounts = membership.ClassCounts
)

// The modes, from no coordination to full coordination.
const (
	ModeAlone       = membership.ModeAlone
	ModeDegraded    = membership.ModeDegraded
	ModeCoordinated = membership.ModeCoordinated
)
