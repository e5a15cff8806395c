package model

import "slices"

// Overrules reports whether o decides from now on what p has decided so far somewhere, and differently.
func (o *Override) Overrules(p *Override) bool {
	return o.Kind != p.Kind && Overlap(o, p) && o.outranks(p)
}

// LeavesNothing returns the orders in force with which o, which is about one endpoint, would leave no endpoint of its
// service that gets calls. It returns nil if some endpoint is left, or if o does that alone.
func (o *Override) LeavesNothing(inForce []*Override, endpoints []string) (with []*Override) {
	if o.Endpoint == "" || !slices.Contains(endpoints, o.Endpoint) || !o.stops() {
		return nil
	}
	all := append(slices.Clone(inForce), o)
	for _, e := range endpoints {
		on := OrdersOn(all, o.Service, e)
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

// stops reports whether the order keeps calls away from what it is about.
func (o *Override) stops() bool { return o.Kind == ForceOpen || o.Kind == Drain }
