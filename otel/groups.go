package otel

import (
	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/membership"
)

func (o *observed) grouped(g *failover.Group) { o.groups.add(g, struct{}{}) }

// alone returns the endpoints of the groups without a cluster in the form in which a cluster returns its own, and how many such groups
// there are.
func (o *observed) alone() (all []membership.Endpoint, groups int) {
	for g := range o.groups.all() {
		groups++
		x := g.Explain()
		for i := range x.Endpoints {
			is := &x.Endpoints[i]
			e := membership.Endpoint{
				Service: x.Service, Name: is.Name, Opinion: membership.Opinion{Phi: is.Phi, Retries: is.Retries.String()},
				Window: is.Window, UnderWay: is.UnderWay, Spill: is.Spill, Pushback: is.Pushback, Avoided: is.Avoided, Because: is.Because, Breaker: breaker.Closed.String(),
			}
			if is.State == breaker.Open || is.State == breaker.HalfOpen {
				e.Breaker, e.Phi = is.State.String(), 1
			}
			if x.Shadow {
				e.Shadow = &membership.Opinion{}
			}
			all = append(all, e)
		}
	}
	return all, groups
}
