package failover

import (
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// probesEarly handles a call that every breaker has refused and of which nothing was sent. It reports whether the call
// may probe the endpoint whose breaker has been open longest.
//
// A breaker can stay open for long because other endpoints take its calls. When replicas restart
// one after the other, there may be no other: the first replica is back, but its breaker
// still refuses calls when the second one goes down.
func (g *Group) probesEarly(t *target) bool {
	return (t.Deserted() || g.earlyProbes.Due(clock.Now())) && t.Hasten()
}
