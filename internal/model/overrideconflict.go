package model

import (
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
)

// Overrules reports whether o takes precedence over p for some endpoint, and has a different effect
// there.
func Overrules(o *inspect.Override, p *inspect.Override) bool {
	return o.Kind != p.Kind && Overlap(o, p) && takesPrecedence(o, p)
}

// LeavesNothing checks whether o, which targets one endpoint, would leave its service without any
// endpoint that receives calls. If so, it returns the overrides in force that stop the other
// endpoints. It returns nil if an endpoint remains, or if o has that effect by itself.
func LeavesNothing(o *inspect.Override, inForce []*inspect.Override, endpoints []string) (with []*inspect.Override) {
	isTarget := func(endpoint string) bool { return namesEndpoint(o, endpoint) }
	if o.Endpoint == "" || !slices.ContainsFunc(endpoints, isTarget) || !stopsCalls(o) {
		return nil
	}
	all := append(slices.Clone(inForce), o)
	for _, e := range endpoints {
		on := OverridesOn(all, o.Service, e)
		by := on.Admission
		if by == nil || !stopsCalls(by) {
			by = on.Routing
		}
		switch {
		case by == nil || !stopsCalls(by):
			return nil
		case by != o && !slices.Contains(with, by):
			with = append(with, by)
		}
	}
	return with
}

// stopsCalls reports whether the override keeps calls away from its target.
func stopsCalls(o *inspect.Override) bool {
	return o.Kind == inspect.ForceOpen || o.Kind == inspect.Drain
}
