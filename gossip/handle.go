package gossip

import (
	"context"
	"crypto/ed25519"
	"errors"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Cluster is this process's membership of a cluster, as returned by [Join]. Its methods are safe for
// concurrent use. A nil or zero Cluster means "no cluster", and all methods work on it.
type Cluster struct{ member *cluster }

// self returns the implementation, or nil if there is no cluster.
func (c *Cluster) self() *cluster {
	if c == nil {
		return nil
	}
	return c.member
}

// The other packages reach the member through coord.As. The assertion is for a method and not for
// *Cluster, so that it also holds for a program's type that embeds a Cluster.
func init() {
	coord.Unwrap = func(c coord.Cluster) any {
		handle, ok := c.(interface{ self() *cluster })
		if !ok {
			return c
		}
		if handle.self() == nil {
			return nil
		}
		return maskedView{handle.self()}
	}
}

// Leave announces to the other members that this one is leaving, and waits until the announcement
// has been sent. That takes a few tenths of a second, or over a second if all members leave at
// once. Leave returns an error after 5 s or when ctx ends; Close then waits up to a second for the
// announcement.
//
// After Leave the process follows local rules. The member cannot join again, so call Close next. A
// second call of Leave does nothing.
func (c *Cluster) Leave(ctx context.Context) error {
	if c.self() == nil {
		return nil
	}
	return c.member.Leave(ctx)
}

// Close closes the sockets and waits until every goroutine has ended. From then on this process
// follows local rules. Closing twice does nothing.
//
// Close does not notify the other members, so call Leave first in a graceful shutdown. Otherwise
// the others notice only after several seconds and treat this member as crashed. If several members
// close without leaving, the others suspect a network partition.
//
// Close usually takes a few milliseconds. If the member is probing an unresponsive peer, Close
// waits until the probe times out: about a second, and at most ten.
func (c *Cluster) Close() error {
	if c.self() == nil {
		return nil
	}
	return c.member.Close()
}

// Name returns Config.Cluster. The name of this member is in Health.
func (c *Cluster) Name() string { return diagnostics.Of(c).Name() }

// Zone returns Config.Zone. Package failover prefers endpoints in this zone.
func (c *Cluster) Zone() string { return diagnostics.Of(c).Zone() }

// Addr returns this member's address. Other members put it into Config.Seeds to find this one.
func (c *Cluster) Addr() string {
	if c.self() == nil {
		return ""
	}
	return c.member.Addr()
}

// Members returns the live members, including this one, sorted by name.
func (c *Cluster) Members() []Member {
	var all []Member
	for _, m := range diagnostics.Of(c).Members() {
		all = append(all, Member{Name: m.Name, Addr: m.Addr, Zone: m.Zone, Self: m.Self, Version: m.Version, Program: m.Program})
	}
	return all
}

// Health returns the state of the coordination. It is at most one tick (250 ms) old.
func (c *Cluster) Health() Health {
	h := diagnostics.Of(c).Health()
	return Health{
		Mode: h.Mode, Reason: h.Reason, Since: h.Since, Name: h.Name, Shadow: h.Shadow, Troubles: h.Troubles, RootCauses: h.RootCauses,
		Members: h.Members, Key: h.Key, Missing: h.Missing, SplitSuspected: h.SplitSuspected, OwnPaths: h.OwnPaths,
	}
}

// Services returns what the callers of each service experience in this process, sorted by service.
// There are none if the cluster is closed or nil.
func (c *Cluster) Services() []inspect.Service {
	if c.self() == nil {
		return nil
	}
	return c.member.programServices()
}

// Endpoints returns the endpoints that this process uses, sorted by service and name. There are
// none if the cluster is closed or nil.
func (c *Cluster) Endpoints() []inspect.Endpoint {
	if c.self() == nil {
		return nil
	}
	return c.member.programEndpoints()
}

// Incidents returns the last 100 completed incidents, newest first. They include incidents of other
// members that this member received when it joined; Incident.Member names the origin. The caller
// must not modify their Course.
func (c *Cluster) Incidents() []Incident { return diagnostics.Of(c).Incidents() }

// Suspend makes this process follow only its local rules, as without a cluster, for all services
// and with immediate effect, until Resume is called. It is the kill switch for when the
// coordination itself does harm, so it neither blocks nor depends on other members.
//
// The member stays in the cluster in shadow mode: it sends reports and receives verdicts as before,
// and its Incidents show what the cluster would have done. Quotas and active/passive choices stay
// shared, and overrides affect only those choices. An operator can put all members into this state
// with a LocalRules override.
//
// A member starts suspended if the environment variable MURMURATION_SUSPEND is set to anything but
// "", 0, false, no or off.
func (c *Cluster) Suspend() {
	if c.self() != nil {
		c.member.Suspend()
	}
}

// Resume ends Suspend. The cluster's current advice applies immediately.
func (c *Cluster) Resume() {
	if c.self() != nil {
		c.member.Resume()
	}
}

// SetKeys replaces Config.Keys while the member runs, for example after a mounted Secret has
// changed. Setting the same keys again does nothing, so a program may simply do so every few seconds.
//
// The members need not get the new keys at the same time. Each member keeps using a removed key
// until all live members hold a new one, for at most ten minutes. Members that have no new key by
// then are cut off.
//
// The error is a *ConfigError for each fault, as from Validate. Encryption cannot be turned on or off
// while a member runs.
func (c *Cluster) SetKeys(keys [][]byte) error {
	if c.self() == nil {
		return nil
	}
	return c.member.SetKeys(keys)
}

// SetOperators replaces Config.Operators while the member runs. Overrides signed with a removed key
// end immediately on this member. Give all members the same keys.
func (c *Cluster) SetOperators(operators []ed25519.PublicKey) error {
	if c.self() == nil {
		return nil
	}
	return c.member.SetOperators(operators)
}

// PlaceOverride puts a signed override in force and sends it to all members. If the override is
// already known, it does nothing. The error is an *OverrideError, unless the cluster is nil or
// closed.
func (c *Cluster) PlaceOverride(signed []byte) (Override, error) {
	if c.self() == nil {
		return Override{}, diagnostics.ErrNoMember
	}
	o, err := c.member.PlaceOverride(signed)
	if refused, ok := errors.AsType[*override.Error](err); ok {
		return o, &OverrideError{Refusal: refused.Refusal.String(), text: refused.Error()}
	}
	return o, err
}

// Overrides returns the overrides in force, most recently issued first. Some may be of a kind that
// only a later release knows, for which Kind.Known is false. This member forwards those but does
// not apply them.
func (c *Cluster) Overrides() []Override {
	if c.self() == nil {
		return nil
	}
	return c.member.Overrides()
}

// CoordService is for the library's own use. It lets packages retry, breaker and failover share the state of a
// service without importing this package.
func (c *Cluster) CoordService(name string) coord.Service {
	if c.self() == nil {
		return nil
	}
	s, _ := c.member.HoldService(name)
	return s
}
