package model

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// OverrideKind is what an override does.
type OverrideKind uint8

// The kinds of override. Later releases add theirs at the end; each kind needs a row in
// overrideKinds.
const (
	Freeze      OverrideKind = iota + 1 // the current restrictions stay, whatever members observe
	ForceClosed                         // every first attempt is sent, and retries as the budget allows
	ForceOpen                           // nothing is sent
	Drain                               // calls move to the other endpoints over several seconds
	Prefer                              // the first attempts of all members move to this endpoint over several seconds
	RetriesOff                          // no retries
	LocalRules                          // members follow local rules only, in shadow mode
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
// stays as the cluster advises. A new kind needs a constant above and a row here.
var overrideKinds = [...]struct {
	name         string
	oneEndpoint  bool     // must name one endpoint, and cannot cover a whole service
	wholeService bool     // covers a service, or all with AllServices, and names no endpoint
	category     category // an override replaces others of the same category

	// admit sets the admit ratio and the retry mode, for overrides in the admission category. was
	// is the advice that was in force when the override was issued.
	admit func(a, was *Advice)

	route Route // where first attempts go, for overrides in the routing category
}{
	Freeze:      {name: "freeze", category: admission, admit: freeze},
	ForceClosed: {name: "force-closed", category: admission, admit: forceClosed},
	ForceOpen:   {name: "force-open", category: admission, admit: forceOpen},
	Drain:       {name: "drain", category: routing, oneEndpoint: true, route: RouteAway},
	Prefer:      {name: "prefer", category: routing, oneEndpoint: true, route: RouteHere},
	RetriesOff:  {name: "retries-off", category: retries},
	LocalRules:  {name: "local-rules", category: shadow, wholeService: true},
}

// forceClosed admits all calls and retries.
func forceClosed(a, _ *Advice) {
	a.AdmitRatio = AdmitAll
	a.Mode = coord.RetryAll
	a.Eject = 0
}

// forceOpen rejects all calls and retries.
func forceOpen(a, _ *Advice) {
	a.AdmitRatio = 0
	a.Mode = coord.RetryNone
	a.Eject = 0
}

// freeze carries the previous restrictions over to the new advice.
func freeze(a, was *Advice) {
	a.AdmitRatio = was.AdmitRatio
	a.Mode = was.Mode
	a.Source = SourceLocal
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

// Route returns where first attempts go under an override of this kind.
func (k OverrideKind) Route() Route {
	if !k.Known() {
		return RouteUsual
	}
	return overrideKinds[k].route
}

// OverrideKinds returns the names of all kinds as a comma-separated list.
func OverrideKinds() string {
	var names []string
	for _, k := range overrideKinds[1:] {
		names = append(names, k.name)
	}
	return strings.Join(names, ", ")
}

// Known reports whether this process supports overrides of this kind. Overrides of a kind that a
// later release has added are stored and forwarded like any other, but have no effect here.
func (k OverrideKind) Known() bool { return k > 0 && int(k) < len(overrideKinds) }

// Valid is the same as Known.
func (k OverrideKind) Valid() bool { return k.Known() }

// laterKind is the prefix that precedes the number of a kind without a name.
const laterKind = "kind-"

// String returns the kind's name. For a kind that this build does not know, it returns the same as
// Number.
func (k OverrideKind) String() string {
	switch {
	case k == 0:
		return "unknown"
	case !k.Known():
		return k.Number()
	}
	return overrideKinds[k].name
}

// Number returns the numeric form of the kind, such as "kind-7", which every release can parse
// whether or not it knows the kind.
func (k OverrideKind) Number() string { return laterKind + strconv.Itoa(int(k)) }

// OneEndpoint reports whether an override of this kind must name one endpoint and cannot cover
// a whole service.
func (k OverrideKind) OneEndpoint() bool { return k.Known() && overrideKinds[k].oneEndpoint }

// NoEndpoint reports whether an override of this kind must not name an endpoint, because it covers
// a whole service or, with the service "*", all services.
func (k OverrideKind) NoEndpoint() bool { return k.Known() && overrideKinds[k].wholeService }

// MarshalText encodes the kind as String does.
func (k OverrideKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText decodes the name of a kind, or its numeric form (see Number). For any other text it
// returns an error that lists the names of all kinds.
func (k *OverrideKind) UnmarshalText(b []byte) error {
	if n, ok := strings.CutPrefix(string(b), laterKind); ok {
		if i, err := strconv.ParseUint(n, 10, 8); err == nil && i > 0 {
			*k = OverrideKind(i)
			return nil
		}
	}
	for i := range overrideKinds[1:] {
		if overrideKinds[i+1].name == string(b) {
			*k = OverrideKind(i + 1)
			return nil
		}
	}
	return fmt.Errorf("unknown kind of override %q; the kinds are %s", b, OverrideKinds())
}

// UnmarshalJSON is like UnmarshalText, but decodes unknown text as 0, which is not a valid kind.
// This keeps the documents of later releases readable.
func (k *OverrideKind) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	if k.UnmarshalText([]byte(text)) != nil {
		*k = 0
	}
	return nil
}
