package gossip

import (
	"crypto/ed25519"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
)

// The kinds of override.
//
// If several overrides apply to an endpoint, one that names the endpoint outranks one for its
// whole service, and otherwise the one issued last counts. Freeze, ForceClosed and ForceOpen
// replace each other in this way, and so do Drain and Prefer.
//
// When an override that restricted first attempts ends, they ramp up over five seconds. The
// aggregators then discard their earlier state for the endpoint.
const (
	// Freeze keeps each member's current advice in force. Only the share of diverted calls may
	// still fall.
	Freeze = model.Freeze
	// ForceClosed sends every first attempt, and retries as the budget allows.
	ForceClosed = model.ForceClosed
	// ForceOpen sends nothing to the endpoint.
	ForceOpen = model.ForceOpen
	// Drain moves calls to the other endpoints, over the period failover.Config.DrainOver.
	Drain = model.Drain
	// Prefer moves the first attempts of all members to this endpoint, over the same period.
	Prefer = model.Prefer
	// RetriesOff disables retries. A failed call may still be diverted to an endpoint with spare
	// capacity.
	RetriesOff = model.RetriesOff
	// LocalRules makes members follow only their local rules, as after Suspend. It covers a whole
	// service, or all services if Service is "*".
	LocalRules = model.LocalRules
)

// MaxOverrideLife is the longest time for which an override can be in force.
const MaxOverrideLife = model.MaxOverrideLife

// OverrideRefusal is the reason why an override was refused. Its String is a key of
// Health.OverridesRefused, one of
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
type OverrideRefusal = override.Refusal

// OverrideError is the error of PlaceOverride for an override that was refused.
//
//	Refusal OverrideRefusal // the reason
type OverrideError = override.Error

// SignOverride signs an override for the named cluster with an operator's private key, whose
// public key is in Config.Operators. A new override needs no ID and no Version. Its times are cut
// to whole seconds. An override of a kind that this version does not know can be revoked but not
// placed. The error lists every fault.
func SignOverride(key ed25519.PrivateKey, cluster string, o Override) ([]byte, error) {
	return override.Sign(key, cluster, o)
}

func (c *cluster) PlaceOverride(signed []byte) (Override, error) {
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
