package gossip

import (
	"crypto/ed25519"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
)

// Override is an operator's signed instruction about a service or one of its endpoints.
type Override = inspect.Override

// The kinds of override.
//
// If several overrides apply to an endpoint, one that names the endpoint outranks one for its
// whole service, and otherwise the one issued last counts. Freeze, ForceClosed and ForceOpen
// replace each other in this way, and so do Drain and Prefer.
//
// An override for a group also covers its routes, unless it is Freeze or ForceClosed. Drain and
// ForceOpen move a one-way active/passive group only to an endpoint that passes its health check.
//
// When an override that restricted first attempts ends, they ramp up over five seconds. The
// aggregators then discard their earlier state for the endpoint.
const (
	// Freeze keeps each member's current advice in force. Only the share of diverted calls may
	// still fall.
	Freeze = inspect.Freeze
	// ForceClosed sends every first attempt, and retries as the budget allows.
	ForceClosed = inspect.ForceClosed
	// ForceOpen sends nothing to the endpoint.
	ForceOpen = inspect.ForceOpen
	// Drain moves calls to the other endpoints, over the period failover.Config.DrainOver.
	Drain = inspect.Drain
	// Prefer moves the first attempts of all members to this endpoint, over the same period.
	Prefer = inspect.Prefer
	// RetriesOff disables retries. A failed call may still be diverted to an endpoint with spare
	// capacity.
	RetriesOff = inspect.RetriesOff
	// LocalRules makes members follow only their local rules, as after Suspend. It covers a whole
	// service, or all services if Service is "*".
	LocalRules = inspect.LocalRules
)

// OverrideError is the error of PlaceOverride for an override that was refused. Its Refusal is one of
//
//	malformed      it cannot be read
//	no-operators   this member has no operator keys configured
//	unknown-key    it is signed with a key that is not configured for an operator
//	bad-signature  its signature is wrong: it was altered, or is for another cluster
//	expired        it has expired
//	from-future    it was issued more than a minute from now; compare the clocks
//	too-long       it is to be in force for more than a day
//	superseded     a newer version of it is known, or it was revoked
//	full           there are too many overrides
//	paced          too many came from other members within a short while, so it was not checked; members exchange it again
type OverrideError struct {
	Refusal string // the name of the reason

	text string
}

func (e *OverrideError) Error() string { return e.text }

// SignOverride signs an override for the named cluster with an operator's private key, whose
// public key is in Config.Operators. A new override needs no ID and no Version. Its times are cut
// to whole seconds. An override of a kind that this version does not know can be revoked but not
// placed. The error lists every fault.
func SignOverride(key ed25519.PrivateKey, cluster string, o Override) ([]byte, error) {
	return override.Sign(key, cluster, o)
}

func (c *cluster) PlaceOverride(signed []byte) (Override, error) {
	if c.Closed() {
		return Override{}, diagnostics.ErrNoMember
	}
	return c.overrides.accept(time.Now(), signed, override.Placed)
}

func (c *cluster) Overrides() []Override {
	active := c.overrides.active()
	all := make([]Override, len(active))
	for i, o := range active {
		all[i] = *o
	}
	return all
}
