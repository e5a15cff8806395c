package failover

import "github.com/murmuration-go/murmuration/internal/quota/limits"

// Hedges reports whether the retry policy of the group has a Hedge.
//
// Deprecated: check Config.Retry.Hedge instead.
func (g *Group) Hedges() bool { return g.hedges() }

// Quotas returns Config.Quotas. The caller must not modify the slice.
//
// Deprecated: keep the limiters that you pass in Config.Quotas, or read their state from
// Group.Explain.
func (g *Group) Quotas() []*limits.Limiter { return g.current().Quotas }

// HasQuotas reports whether attempts need any quotas.
//
// Deprecated: check Config.Quotas and Config.QuotasOf instead.
func (g *Group) HasQuotas() bool { return g.hasQuotas() }

// givesWay returns the deprecated field GiveWay. This release only passes it on: members of earlier
// releases read it in reports, and include it in the hash of their policy.
func (c *Config) givesWay() bool { return c.GiveWay }
