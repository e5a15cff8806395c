package model

import (
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
)

// Renamer translates between the program's name of an endpoint and its public name. Its methods
// return copies, and leave their arguments unchanged.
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

// Status renames the endpoints in s, except in its Summary.
func (r Renamer) Status(s inspect.Service) inspect.Service {
	s.Serving = r.list(s.Service, s.Serving)
	if s.Culprit.Endpoint != "" {
		s.Culprit.Endpoint = r(s.Service, s.Culprit.Endpoint)
	}
	s.Endpoints = slices.Clone(s.Endpoints)
	for i := range s.Endpoints {
		s.Endpoints[i] = r.Endpoint(s.Service, s.Endpoints[i])
	}
	return s
}

// Endpoint renames e, and the endpoint in its overrides.
func (r Renamer) Endpoint(service string, e inspect.Endpoint) inspect.Endpoint {
	e.Name = r(service, e.Name)
	e.Override = r.Override(e.Override)
	e.Routing = r.Override(e.Routing)
	return e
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
