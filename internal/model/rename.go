package model

import (
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
)

// Renamer translates between the program's name of an endpoint and its public name. The methods
// that return a value leave their arguments unchanged.
type Renamer func(service, endpoint string) string

func (r Renamer) list(service string, endpoints []string) []string {
	endpoints = slices.Clone(endpoints)
	for i, name := range endpoints {
		endpoints[i] = r(service, name)
	}
	return endpoints
}

// Active renames the endpoints in a.
func (r Renamer) Active(a Active) Active {
	a.Endpoint = r(a.Service, a.Endpoint)
	a.Previous = r(a.Service, a.Previous)
	a.Endpoints = r.list(a.Service, a.Endpoints)
	a.Deposed = r.list(a.Service, a.Deposed)
	return a
}

// Status renames the endpoints in s in place, except in its Summary.
func (r Renamer) Status(s *inspect.Service) {
	for i, name := range s.Serving {
		s.Serving[i] = r(s.Service, name)
	}
	if s.Culprit.Endpoint != "" {
		s.Culprit.Endpoint = r(s.Service, s.Culprit.Endpoint)
	}
	for i := range s.Endpoints {
		r.Endpoint(s.Service, &s.Endpoints[i])
	}
}

// Endpoint renames e in place, and gives it renamed copies of its overrides.
func (r Renamer) Endpoint(service string, e *inspect.Endpoint) {
	e.Name = r(service, e.Name)
	e.Override = r.Override(e.Override)
	e.Routing = r.Override(e.Routing)
}

// Override renames the endpoint of o, which may be nil.
func (r Renamer) Override(o *inspect.Override) *inspect.Override {
	if o == nil {
		return nil
	}
	renamed := *o
	renamed.Endpoint = r(o.Service, o.Endpoint)
	return &renamed
}

// Decision renames the endpoint in d and in its overrides.
func (r Renamer) Decision(service string, d Decision) Decision {
	d.Endpoint = r(service, d.Endpoint)
	d.Override = r.Override(d.Override)
	d.Routing = r.Override(d.Routing)
	return d
}
