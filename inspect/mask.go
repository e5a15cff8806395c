package inspect

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"slices"
)

// This file keeps the secrets in the names of endpoints out of JSON and text. Each type masks its own
// fields, so a value is as safe alone as inside another.

var masks []func(service, endpoint string) string

// RegisterMask adds a function that hides the secrets in an endpoint's name whenever a value of this
// package becomes JSON or text. service is empty if it is unknown. Call it only from an init function.
//
// Programs need not call it: the library registers its own mask, which this package cannot import.
func RegisterMask(mask func(service, endpoint string) string) { masks = append(masks, mask) }

func maskName(service, endpoint string) string {
	for _, mask := range masks {
		endpoint = mask(service, endpoint)
	}
	return endpoint
}

// These types have the fields of the exported ones, but not the methods that would be called again.
type (
	serviceFields  Service
	endpointFields Endpoint
	culpritFields  Culprit
	overrideFields Override
	decisionFields Decision
	incidentFields Incident
)

func (s Service) masked() serviceFields {
	s.Serving = slices.Clone(s.Serving)
	for i, name := range s.Serving {
		s.Serving[i] = maskName(s.Service, name)
	}
	return serviceFields(s)
}

func (e Endpoint) masked() endpointFields {
	e.Name = maskName(e.Service, e.Name)
	return endpointFields(e)
}

func (c Culprit) masked() culpritFields {
	c.Endpoint = maskName("", c.Endpoint)
	return culpritFields(c)
}

func (o Override) masked() overrideFields {
	o.Endpoint = maskName(o.Service, o.Endpoint)
	return overrideFields(o)
}

func (d Decision) masked() decisionFields {
	d.Endpoint = maskName(d.Service, d.Endpoint)
	return decisionFields(d)
}

// String lists the fields, with the secrets in addresses masked.
func (s Service) String() string { return fmt.Sprintf("%+v", s.masked()) }

// String lists the fields, with the secrets in addresses masked.
func (e Endpoint) String() string { return fmt.Sprintf("%+v", e.masked()) }

// String lists the fields, with the secrets in addresses masked.
func (c Culprit) String() string { return fmt.Sprintf("%+v", c.masked()) }

// String lists the fields, with the secrets in addresses masked.
func (d Decision) String() string { return fmt.Sprintf("%+v", d.masked()) }

// MarshalJSON masks the secrets in addresses.
func (s Service) MarshalJSON() ([]byte, error) { return marshal(s.masked()) }

// MarshalJSON masks the secrets in addresses.
func (e Endpoint) MarshalJSON() ([]byte, error) { return marshal(e.masked()) }

// MarshalJSON masks the secrets in addresses.
func (c Culprit) MarshalJSON() ([]byte, error) { return marshal(c.masked()) }

// MarshalJSON masks the secrets in addresses.
func (o Override) MarshalJSON() ([]byte, error) { return marshal(o.masked()) }

// MarshalJSON masks the secrets in addresses.
func (d Decision) MarshalJSON() ([]byte, error) { return marshal(d.masked()) }

// MarshalJSON writes the record as it is. Its names were masked when it was made, and its Culprit must
// not be masked again by a process that cannot tell a chosen name from an address.
func (r Incident) MarshalJSON() ([]byte, error) { return marshal(incidentFields(r), unmaskedCulprit) }

var unmaskedCulprit = jsonv2.WithMarshalers(jsonv2.MarshalToFunc(func(e *jsontext.Encoder, c Culprit) error {
	return jsonv2.MarshalEncode(e, culpritFields(c))
}))

// marshal is json.Marshal, but leaves the escaping of HTML to the encoder that has asked for the value.
func marshal(v any, options ...jsonv2.Options) ([]byte, error) {
	return jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsonv2.JoinOptions(options...))
}
