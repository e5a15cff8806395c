package otel

import (
	"slices"
	"weak"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/membership"
)

// groups are those that have no cluster, which would know their endpoints. There are at most maxTargets.
type groups []weak.Pointer[failover.Group]

func (o *observed) grouped(g *failover.Group) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.groups) >= maxTargets {
		o.groups.forget()
	}
	if len(o.groups) < maxTargets {
		o.groups = append(o.groups, weak.Make(g))
	}
}

// forget drops the groups that have been garbage collected.
func (x *groups) forget() {
	*x = slices.DeleteFunc(*x, func(p weak.Pointer[failover.Group]) bool { return p.Value() == nil })
}

func (x *groups) all() (all []*failover.Group) {
	x.forget()
	for _, p := range *x {
		if g := p.Value(); g != nil {
			all = append(all, g)
		}
	}
	return all
}

// endpointsOf returns the endpoints of groups in the form in which a cluster returns its own.
func endpointsOf(groups []*failover.Group) (all []membership.Endpoint) {
	for _, g := range groups {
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
	return all
}
