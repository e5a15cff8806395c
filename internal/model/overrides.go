package model

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// Overrides holds the overrides in force for one endpoint, at most one per category.
type Overrides struct {
	Admission *Override // freeze, force-closed or force-open
	Retries   *Override // retries-off
	Routing   *Override // drain or prefer
}

// AllServices is the Service of a LocalRules override that covers every service.
const AllServices = "*"

// Scope returns the name of an override's target.
func Scope(o *Override) string {
	switch {
	case o.Endpoint != "":
		return o.Service + "/" + publicname.Of(o.Service, o.Endpoint)
	case o.Service == AllServices:
		return "all services"
	}
	return o.Service
}

// LocalRulesFor returns the LocalRules override that covers the service, or nil.
func LocalRulesFor(all []*Override, service string) *Override {
	for _, x := range all {
		if x.Kind == LocalRules && (x.Service == service || x.Service == AllServices) {
			return x
		}
	}
	return nil
}

// OverridesOn selects the overrides that apply to an endpoint, one per category. An override of the
// endpoint outranks one of the whole service; among equals, the one issued last applies. Overrides
// of an unknown kind are ignored.
func OverridesOn(all []*Override, service, endpoint string) (o Overrides) {
	slots := [...]**Override{admission: &o.Admission, retries: &o.Retries, routing: &o.Routing}
	for _, x := range all {
		if !x.Kind.Known() || x.Kind == LocalRules {
			continue
		}
		if !x.covers(service, endpoint) {
			continue
		}
		if first := slots[overrideKinds[x.Kind].category]; *first == nil || x.outranks(*first) {
			*first = x
		}
	}
	return o
}

// Overlap reports whether two overrides are in the same category and cover a common endpoint. When
// one of them ends, the other may come into force.
func Overlap(o, p *Override) bool {
	if !sameCategory(o, p) {
		return false
	}
	all := func(x *Override) bool { return x.Kind == LocalRules && x.Service == AllServices }
	commonService := o.Service == p.Service || all(o) || all(p)
	commonEndpoint := o.Endpoint == "" || p.Endpoint == "" || o.names(p.Endpoint)
	return commonService && commonEndpoint
}

// Outranks reports whether p has no effect while o is in force.
func (o *Override) Outranks(p *Override) bool {
	return sameCategory(o, p) && o.covers(p.Service, p.Endpoint) && o.outranks(p)
}

func sameCategory(o, p *Override) bool {
	return o.Kind.Known() && p.Kind.Known() && overrideKinds[o.Kind].category == overrideKinds[p.Kind].category
}

// covers reports whether o names the endpoint or its whole service.
func (o *Override) covers(service, endpoint string) bool {
	return o.Service == service && (o.Endpoint == "" || o.names(endpoint))
}

// names reports whether o is for an endpoint of its service. Either name may be a whole address
// with its secret, as in the overrides of earlier releases.
func (o *Override) names(endpoint string) bool {
	return publicname.Of(o.Service, o.Endpoint) == publicname.Of(o.Service, endpoint)
}

func (o *Override) outranks(p *Override) bool {
	switch {
	case (o.Endpoint == "") != (p.Endpoint == ""):
		return o.Endpoint != ""
	case !o.Issued.Equal(p.Issued):
		return o.Issued.After(p.Issued)
	}
	return o.ID > p.ID
}

// Apply combines the cluster's advice a with the overrides and returns the advice in force. was is
// the advice that was in force when a freeze began, and asOf is the time at which the overrides
// took effect. An override takes precedence over the cluster and the local breaker. It never adds
// to the retry budget: every retry still needs a token.
func (o *Overrides) Apply(a, was Advice, asOf time.Duration) Advice {
	if x := o.Admission; x != nil {
		a.Outage = Outage{}
		overrideKinds[x.Kind].admit(&a, &was)
		a.Override = x
		a.AsOf = asOf
		a.Evidence = Evidence{}
		a.Advisory = false
		if !a.Frozen || a.InForce() {
			a.Source, a.Frozen = SourceOperator, false
		}
	}
	a.RetriesOff, a.Routing = o.Retries, o.Routing
	if o.Retries != nil {
		a.RetriesOffAt = asOf
	}
	return a
}
