package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Member is a live member of the cluster.
type Member struct {
	Name string `json:"name"` // unique to this start of the process
	Addr string `json:"addr"` // "host:port", as used in Config.Seeds
	Zone string `json:"zone,omitempty"`
	Self bool   `json:"self,omitempty"`

	// Version is the version of this module in the member's program. It is empty if the program was built
	// from a checkout.
	Version string `json:"version,omitempty"`

	// Program is the member's Config.Program.
	Program string `json:"program,omitempty"`
}

// Health is the state of the coordination, and the root causes that the members agree on. The console,
// murmurctl check and the metrics have further counters and diagnoses.
type Health struct {
	Mode   Mode      `json:"mode"`
	Reason string    `json:"reason"`         // why the member is in this mode, in words
	Since  time.Time `json:"since,omitzero"` // when the mode began
	Name   string    `json:"name,omitempty"` // name of this member

	// Shadow is why this process follows only local rules for all services, although it receives
	// the cluster's verdicts: Suspend, Config.Shadow or an override. It is empty if the process
	// follows the cluster.
	Shadow string `json:"shadow,omitempty"`

	// Troubles lists the services whose calls fail in this process, each with the diagnosis that is
	// also logged: what is wrong, since when, and which service to investigate.
	Troubles []inspect.Trouble `json:"troubles,omitempty"`

	// RootCauses lists where the failures of the whole cluster begin, according to what all members
	// announce. Every member has the same list within a few seconds, whichever services it calls. It has
	// at most 8 entries, and those that affect the most programs come first.
	RootCauses []inspect.RootCause `json:"root_causes,omitempty"`

	Members int `json:"members"` // live members, including this one

	// Key is the fingerprint, in hex, of the key in Config.Keys that this member encrypts with.
	// It is empty without Keys. While a key is being replaced, it stays that of the old key until
	// all live members hold the new one.
	Key string `json:"key,omitempty"`

	// Missing is the number of members that were declared dead within the last five minutes,
	// without having left and without a replacement. SplitSuspected is true if at least two members
	// and at least a quarter of all members are missing: the network may be partitioned, with each
	// side deciding independently.
	Missing        int  `json:"missing"`
	SplitSuspected bool `json:"split_suspected"`

	// OwnPaths lists the endpoints, as service/endpoint, that this member fails to reach although
	// the cluster finds nothing wrong with them. So this member's own path to them is broken, and
	// its calls go to other endpoints.
	OwnPaths []string `json:"own_paths,omitempty"`
}

// Mode says how far a member can rely on the cluster.
type Mode = inspect.ClusterMode

// The modes, from no coordination to full coordination.
const (
	ModeAlone       = inspect.ModeAlone
	ModeDegraded    = inspect.ModeDegraded
	ModeCoordinated = inspect.ModeCoordinated
)

// Incident is one process's record of an incident.
type Incident = inspect.Incident
