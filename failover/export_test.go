package failover

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Exported for the tests of package failover_test.
const (
	DefaultDrainOver = defaultDrainOver
	DefaultWeight    = defaultWeight
)

// LatencyOf returns the group's estimate of an endpoint's median latency.
func (g *Group) LatencyOf(endpoint string) time.Duration {
	return g.table.Load().find(endpoint).breaker.Latency()
}

// Details returns what the text of an explanation says about each endpoint.
func (x Explanation) Details() []model.EndpointDetails { return x.details }

// WithDetails returns x with the given endpoints and decisions in its text.
func (x Explanation) WithDetails(endpoints []model.EndpointDetails, decisions []model.Decision) Explanation {
	x.details = endpoints
	x.decisions = decisions
	return x
}

// ConfiguredWeight returns the Weight of an endpoint.
func (g *Group) ConfiguredWeight(endpoint string) float64 {
	return float64(g.table.Load().find(endpoint).Weight)
}
