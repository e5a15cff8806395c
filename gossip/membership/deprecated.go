package membership

import (
	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/cluster/switchover/peerlink"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// HoldService is like CoordService, but reference-counted: the caller calls done when it stops
// using the service. The service is dropped ten seconds after its last user has done so.
//
// Deprecated: pass the Cluster to failover.New or breaker.New.
func (c *Cluster) HoldService(name string) (s *upstream.Service, done func()) {
	return c.self().HoldService(name)
}

// CoordMembers returns the name of this member, and the names and zones of all live members, from
// which a failover.Group computes each member's subset of endpoints. There are no members if the
// Cluster is nil or closed, or after Leave.
//
// Deprecated: call Members.
func (c *Cluster) CoordMembers() (self string, all []subset.Member) { return c.self().CoordMembers() }

// CoordSubset returns the rule by which a failover.Group assigns subsets of endpoints to members,
// or nil if the Cluster is nil.
//
// Deprecated: set failover.Config.Subset.
func (c *Cluster) CoordSubset() subset.Rule { return c.self().CoordSubset() }

// HoldQuota returns this process's share of a cluster-wide quota. It calls create unless the
// process already has a quota of that name. The caller calls done when it stops using the quota,
// which is dropped ten seconds after its last user has done so.
//
// It returns nil, which stands for "no cluster", if the Cluster is nil or closed, if the name is
// empty, longer than 64 bytes or not UTF-8, and if 256 other quotas are in use.
//
// Deprecated: pass the Cluster to quota.New.
func (c *Cluster) HoldQuota(name string, create func() limits.Quota) (q limits.Quota, done func()) {
	return c.self().HoldQuota(name, create)
}

// CoordSwitchover connects an active/passive failover.Group to its peers.
//
// Deprecated: set failover.Config.ActivePassive.
func (c *Cluster) CoordSwitchover(service string) (peerlink.Link, error) {
	if m, ok := c.self().(peerlink.Cluster); ok {
		return m.CoordSwitchover(service)
	}
	return nil, nil
}

// CoordQuotas returns this process's shares of the quotas that it uses, sorted by name.
//
// Deprecated: call Explain on each quota.Limiter.
func (c *Cluster) CoordQuotas() []limits.Quota { return c.self().CoordQuotas() }

// CoordLookups returns the status of endpoint discovery in this process.
//
// Deprecated: call failover.Group.Explain.
func (c *Cluster) CoordLookups() []*upstream.Lookup {
	if m, ok := c.self().(interface{ CoordLookups() []*upstream.Lookup }); ok {
		return m.CoordLookups()
	}
	return nil
}

// CoordPeersCall reports whether another member has announced that it calls the service. Members
// announce short hashes, so there are rare false positives.
//
// Deprecated: there is no replacement. The console makes this check when it places an override.
func (c *Cluster) CoordPeersCall(service string) bool {
	m, ok := c.self().(interface{ CoordPeersCall(string) bool })
	return ok && m.CoordPeersCall(service)
}

// CoordLogger returns the member's logger, or nil if there is no member.
//
// Deprecated: keep the logger that you pass in Config.Logger.
func (c *Cluster) CoordLogger() monitor.Logger {
	if m, ok := c.self().(interface{ CoordLogger() monitor.Logger }); ok {
		return m.CoordLogger()
	}
	return nil
}
