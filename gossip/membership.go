package gossip

import "github.com/murmuration-go/murmuration/gossip/membership"

// Cluster and these other types are about the members, and the coordination itself. Package [membership] describes them.
type (
	Cluster      = membership.Cluster
	Hooks        = membership.Hooks
	Member       = membership.Member
	Health       = membership.Health
	Mode         = membership.Mode
	Trouble      = membership.Trouble
	Seed         = membership.Seed
	Disagreement = membership.Disagreement
	Drift        = membership.Drift
	TimeoutFault = membership.TimeoutFault
	Unreachable  = membership.Unreachable
	Probed       = membership.Probed
)

// Endpoint and these other types are about the endpoints that this process calls. Package [membership] describes them.
type (
	Endpoint     = membership.Endpoint
	Opinion      = membership.Opinion
	Verdict      = membership.Verdict
	Decision     = membership.Decision
	Budget       = membership.Budget
	Evidence     = membership.Evidence
	Grant        = membership.Grant
	Avoidance    = membership.Avoidance
	Part         = membership.Part
	ClassShares  = membership.ClassShares
	Speed        = membership.Speed
	Because      = membership.Because
	Override     = membership.Override
	OverrideKind = membership.OverrideKind
)

// History and these other types say what has happened at endpoints. Package [membership] describes them.
type (
	History       = membership.History
	Series        = membership.Series
	Point         = membership.Point
	Incident      = membership.Incident
	IncidentCalls = membership.IncidentCalls
	IncidentWould = membership.IncidentWould
	IncidentPoint = membership.IncidentPoint
	Blame         = membership.Blame
	Missed        = membership.Missed
	Spared        = membership.Spared
	ClassCounts   = membership.ClassCounts
)

// The modes, from no coordination to full coordination.
const (
	ModeAlone       = membership.ModeAlone
	ModeDegraded    = membership.ModeDegraded
	ModeCoordinated = membership.ModeCoordinated
)
