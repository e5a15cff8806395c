package failover

import "time"

// Exported for the tests of package failover_test.
const (
	DefaultDrainOver = defaultDrainOver
	DefaultWeight    = defaultWeight
)

// LatencyOf returns the group's estimate of an endpoint's median latency.
func (g *Group) LatencyOf(endpoint string) time.Duration {
	return g.table.Load().find(endpoint).breaker.Latency()
}
