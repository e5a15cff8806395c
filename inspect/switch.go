package inspect

import "strconv"

// SwitchReason is the reason why an endpoint became active. Its numeric values are part of the wire
// format.
type SwitchReason uint8

// The reasons for a switch.
const (
	SwitchInitial         SwitchReason = iota // there has been no switch
	SwitchFailure                             // the previous endpoint was down
	SwitchFailback                            // a preferred endpoint has been healthy for long enough
	SwitchOverride                            // an operator has placed an override
	SwitchUnknownEndpoint                     // the fleet's choice is not in this process's configuration
	SwitchUndone                              // a failover has produced no success, and the old endpoint works again
)

var switchReasons = [...]struct{ name, sentence string }{
	{"initial", "it is the first choice"},
	{"failure", "the previous endpoint was down"},
	{"failback", "it ranks higher and its health checks pass"},
	{"override", "an override moved the calls there"},
	{"unknown_endpoint", "the endpoint that was chosen before is not in this process's configuration"},
	{"undone", "it works again and no call has succeeded at the previous endpoint"},
}

// String returns the name of the reason in logs, metrics and JSON.
func (r SwitchReason) String() string {
	if int(r) < len(switchReasons) {
		return switchReasons[r].name
	}
	return "reason_" + strconv.Itoa(int(r))
}

// Explain returns the reason as a clause.
func (r SwitchReason) Explain() string {
	if int(r) < len(switchReasons) {
		return switchReasons[r].sentence
	}
	return r.String()
}

// MarshalText encodes the reason as its name.
func (r SwitchReason) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText decodes the name of a reason. A reason added by a later release is decoded as
// SwitchInitial.
func (r *SwitchReason) UnmarshalText(text []byte) error {
	*r = SwitchInitial
	for i, known := range switchReasons {
		if known.name == string(text) {
			*r = SwitchReason(i)
		}
	}
	return nil
}

// SwitchBlock is the reason why the active endpoint stays active although this process's calls to
// it fail, or an operator has drained it.
type SwitchBlock string

// The conditions that block a switch.
const (
	BlockedByOwnPath   SwitchBlock = "own_path"    // other members reach the endpoint
	BlockedUnconfirmed SwitchBlock = "unconfirmed" // no other member has seen a failure yet
	BlockedNoStandby   SwitchBlock = "no_standby"  // no other endpoint is known to be better
	BlockedByMajority  SwitchBlock = "no_majority" // at most half of the fleet replies
	BlockedByOverride  SwitchBlock = "pinned"      // an operator has pinned the endpoint
	BlockedOneWay      SwitchBlock = "one_way"     // only deposed endpoints are left
	BlockedNoChoice    SwitchBlock = "no_choice"   // this process does not know which server the fleet uses
	BlockedDrain       SwitchBlock = "drain_waits" // an operator has drained the endpoint, but no other passes its check
)

// Explain returns the reason as a clause.
func (b SwitchBlock) Explain() string {
	switch b {
	case BlockedByOwnPath:
		return "other members reach it, so this process's own network path is broken"
	case BlockedUnconfirmed:
		return "no other member has confirmed the outage yet"
	case BlockedNoStandby:
		return "the other endpoints are down, drained, or have failed within the last minute"
	case BlockedByMajority:
		return "this process does not reach a majority of the fleet"
	case BlockedByOverride:
		return "an operator has pinned it"
	case BlockedOneWay:
		return "the group is one-way, and does not return to a deposed endpoint"
	case BlockedNoChoice:
		return "this process does not know which of its endpoints the fleet uses"
	case BlockedDrain:
		return "no other endpoint passes its health check; promote one, or place prefer to force a switch"
	}
	return string(b)
}
