package model

import "slices"

// Overrules reports whether o takes precedence over p for some endpoint, and has a different effect
// there.
func (o *Override) Overrules(p *Override) bool {
	return o.Kind != p.Kind && Overlap(o, p) && o.outranks(p)
}

// LeavesNothing checks whether o, which targets one endpoint, would leave its service without any
// endpoint that receives calls. If so, it returns the overrides in force that stop the other
// endpoints. It returns nil if an endpoint remains, or if o has that effect by itself.
func (o *Override) LeavesNothing(inForce []*Override, endpoints []string) (with []*Override) {
	if o.Endpoint == "" || !slices.ContainsFunc(endpoints, o.names) || !o.stops() {
		return nil
	}
	all := append(slices.Clone(inForce), o)
	for _, e := range endpoints {
		on := OverridesOn(all, o.Service, e)
		by := on.Admission
		if by == nil || !by.stops() {
			by = on.Routing
		}
		switch {
		case by == nil || !by.stops():
			return nil
		case by != o && !slices.Contains(with, by):
			with = append(with, by)
		}
	}
	return with
}

// stops reports whether the override keeps calls away from its target.
func (o *Override) stops() bool { return o.Kind == ForceOpen || o.Kind == Drain }
