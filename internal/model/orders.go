package model

import "time"

// Orders holds the overrides in force for one endpoint, at most one of each sort.
type Orders struct {
	Admission *Override // freeze, force-closed or force-open
	Retries   *Override // retries-off
	Routing   *Override // drain or prefer
}

// AllServices is the Service of an order of the kind LocalRules that covers every service.
const AllServices = "*"

// Scope names what an order is about.
func Scope(o *Override) string {
	switch {
	case o.Endpoint != "":
		return o.Service + "/" + o.Endpoint
	case o.Service == AllServices:
		return "all services"
	}
	return o.Service
}

// LocalRulesFor returns the order that has members follow local rules only for the service, or nil.
func LocalRulesFor(all []*Override, service string) *Override {
	for _, x := range all {
		if x.Kind == LocalRules && (x.Service == service || x.Service == AllServices) {
			return x
		}
	}
	return nil
}

// OrdersOn selects the overrides that count for an endpoint, one of each sort. An order about
// the endpoint outranks one about the whole service; among equals the one issued last counts.
// Orders of an unknown kind are ignored.
func OrdersOn(all []*Override, service, endpoint string) (o Orders) {
	sorts := [...]**Override{admission: &o.Admission, retries: &o.Retries, routing: &o.Routing}
	for _, x := range all {
		if !x.Kind.Known() || x.Kind == LocalRules || x.Service != service || x.Endpoint != "" && x.Endpoint != endpoint {
			continue
		}
		if first := sorts[overrideKinds[x.Kind].sort]; *first == nil || x.outranks(*first) {
			*first = x
		}
	}
	return o
}

// Overlap reports whether two orders are of the same sort and both cover some endpoint. Where one of them
// ends, the other one may come into force.
func Overlap(o, p *Override) bool {
	all := func(x *Override) bool { return x.Kind == LocalRules && x.Service == AllServices }
	return o.Kind.Known() && p.Kind.Known() && overrideKinds[o.Kind].sort == overrideKinds[p.Kind].sort &&
		(o.Service == p.Service || all(o) || all(p)) && (o.Endpoint == "" || p.Endpoint == "" || o.Endpoint == p.Endpoint)
}

// Outranks reports whether p has no effect while o is in force.
func (o *Override) Outranks(p *Override) bool {
	return o.Kind.Known() && p.Kind.Known() && overrideKinds[o.Kind].sort == overrideKinds[p.Kind].sort &&
		o.Service == p.Service && (o.Endpoint == "" || o.Endpoint == p.Endpoint) && o.outranks(p)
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

// Apply combines the cluster's advice a with the orders and returns the advice in force. was is
// the advice that was in force when a freeze began, and asOf is since when the orders have been
// in force. An operator's order overrules the cluster and the local breaker. It never adds to
// the retry budget: every retry still needs a token.
func (o *Orders) Apply(a, was Advice, asOf time.Duration) Advice {
	if x := o.Admission; x != nil {
		a.Outage = Outage{}
		overrideKinds[x.Kind].admit(&a, &was)
		a.Override, a.AsOf, a.Evidence, a.Told = x, asOf, Evidence{}, false
		if !a.Frozen || a.InForce() {
			a.Source, a.Frozen = SourceOperator, false
		}
	}
	if a.RetriesOff, a.Routing = o.Retries, o.Routing; o.Retries != nil {
		a.RetriesOffAt = asOf
	}
	return a
}
