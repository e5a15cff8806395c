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
// When an override ends that held back first attempts, they return over five seconds. The
// stewards then start afresh, without what they knew about the endpoint before.
const (
	Freeze      = model.Freeze      // what is in force at each member stays in force; only the share of diverted calls may still fall
	ForceClosed = model.ForceClosed // every first attempt is sent, and retries as the budget allows
	ForceOpen   = model.ForceOpen   // nothing is sent
	Drain       = model.Drain       // calls move to the other endpoints, over the time in failover's Config.DrainOver
	Prefer      = model.Prefer      // the first attempts of all members move to this endpoint, over the same time
	RetriesOff  = model.RetriesOff  // no retries; a call that fails may still be diverted to an endpoint that has room
	LocalRules  = model.LocalRules  // members follow their local rules only, as after Suspend; covers a whole service, or with Service "*" all of them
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
//	Refusal OverrideRefusal // why
type OverrideError = override.Error

// SignOverride signs an override for the named cluster with an operator's private key, whose
// public key is in Config.Operators. A new override needs no ID and no Version. Its times are cut
// to whole seconds. An override of a kind that this version does not know can be revoked but not
// placed. The error lists every fault.
func SignOverride(key ed25519.PrivateKey, cluster string, o Override) ([]byte, error) {
	return override.Sign(key, cluster, o)
}

func (c *cluster) PlaceOverride(signed []byte) (Override, error) {
	return c.orders.take(time.Now(), signed, override.Placed)
}

func (c *cluster) Overrides() []Override {
	active := c.orders.active()
	all := make([]Override, len(active))
	for i, o := range active {
		all[i] = *o
	}
	return all
}
