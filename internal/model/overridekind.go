package model

import (
	"strings"

	"github.com/murmuration-go/murmuration/inspect"
)

// category is the aspect of a call that an override controls. Only one override per category
// applies to an endpoint.
type category uint8

const (
	admission category = iota // how many first attempts are sent, and which retries
	retries                   // no retries, whatever the cluster advises
	routing                   // where first attempts go
	shadow                    // whether members follow the cluster and other overrides
)

// overrideKinds describes each kind that this build supports. Whatever an override does not control
// stays as the cluster advises. A new kind needs a constant and a name in package inspect, and a row here.
var overrideKinds = [...]struct {
	oneEndpoint  bool     // must name one endpoint, and cannot cover a whole service
	wholeService bool     // covers a service, or all with AllServices, and names no endpoint
	category     category // an override replaces others of the same category

	// admit sets the admit ratio and the retry mode, for overrides in the admission category. was
	// is the advice that was in force when the override was issued.
	admit func(a, was *Advice)

	route Route // where first attempts go, for overrides in the routing category
}{
	inspect.Freeze:      {category: admission, admit: freeze},
	inspect.ForceClosed: {category: admission, admit: forceClosed},
	inspect.ForceOpen:   {category: admission, admit: forceOpen},
	inspect.Drain:       {category: routing, oneEndpoint: true, route: RouteAway},
	inspect.Prefer:      {category: routing, oneEndpoint: true, route: RouteHere},
	inspect.RetriesOff:  {category: retries},
	inspect.LocalRules:  {category: shadow, wholeService: true},
}

// forceClosed admits all calls and retries.
func forceClosed(a, _ *Advice) {
	a.AdmitRatio = AdmitAll
	a.Mode = inspect.RetryAll
	a.Eject = 0
}

// forceOpen rejects all calls and retries.
func forceOpen(a, _ *Advice) {
	a.AdmitRatio = 0
	a.Mode = inspect.RetryNone
	a.Eject = 0
}

// freeze carries the previous restrictions over to the new advice.
func freeze(a, was *Advice) {
	a.AdmitRatio = was.AdmitRatio
	a.Mode = was.Mode
	a.Source = inspect.SourceLocal
	a.Frozen = true
	a.Eject = was.Eject
	a.Fault = was.Fault
	a.Ejection = was.Ejection
	if was.Outage.Down() {
		a.Outage = was.Outage
	}
}

// Route is where an override directs an endpoint's first attempts.
type Route uint8

// The routes.
const (
	RouteUsual Route = iota // no override: to the member's preferred endpoints
	RouteAway               // to the other endpoints
	RouteHere               // the first attempts of all members go to this endpoint
)

// RouteOf returns where first attempts go under an override of this kind.
func RouteOf(k inspect.OverrideKind) Route {
	if !k.Known() {
		return RouteUsual
	}
	return overrideKinds[k].route
}

// OverrideKinds returns the names of all kinds as a comma-separated list.
func OverrideKinds() string {
	var names []string
	for k := inspect.Freeze; k.Known(); k++ {
		names = append(names, k.String())
	}
	return strings.Join(names, ", ")
}

// NeedsEndpoint reports whether an override of this kind must name one endpoint and cannot cover
// a whole service.
func NeedsEndpoint(k inspect.OverrideKind) bool { return k.Known() && overrideKinds[k].oneEndpoint }

// ForbidsEndpoint reports whether an override of this kind must not name an endpoint, because it covers
// a whole service or, with the service "*", all services.
func ForbidsEndpoint(k inspect.OverrideKind) bool { return k.Known() && overrideKinds[k].wholeService }
