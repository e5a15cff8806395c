package model

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// OverrideKind is what an operator orders.
type OverrideKind uint8

// The kinds of override. Later releases add theirs at the end; each kind needs a row in
// overrideKinds.
const (
	Freeze      OverrideKind = iota + 1 // what is in force stays in force, whatever members see
	ForceClosed                         // every first attempt is sent, and retries as the budget allows
	ForceOpen                           // nothing is sent
	Drain                               // calls move to the other endpoints over several seconds
	Prefer                              // the first attempts of all members move to this endpoint over several seconds
	RetriesOff                          // no retries
	LocalRules                          // members follow local rules only, in shadow mode
)

// sort is the subject of an order. For each endpoint only one order of each sort counts.
type sort uint8

const (
	admission sort = iota // how many first attempts are sent, and which retries
	retries               // no retries, whatever the cluster advises
	routing               // where first attempts go
	shadow                // whether members follow the cluster and other orders at all
)

// overrideKinds describes what each kind does that this build obeys. Whatever an order does not
// mention stays as the cluster advises. A new kind needs a constant above and a row here.
var overrideKinds = [...]struct {
	name        string
	oneEndpoint bool // it must name one endpoint and cannot cover a whole service
	allOfIt     bool // it covers a whole service, or with AllServices every one, and names no endpoint
	sort        sort // an order replaces others of the same sort

	// admit sets how many first attempts are sent and which retries, for orders of the sort
	// admission. was is the advice that was in force when the order was given.
	admit func(a, was *Advice)

	route Route // where first attempts go, for orders of the sort routing
}{
	Freeze:      {name: "freeze", sort: admission, admit: freeze},
	ForceClosed: {name: "force-closed", sort: admission, admit: func(a, _ *Advice) { a.Phi, a.Mode, a.Avoid, a.Relief = PhiFull, coord.RetryAll, 0, 0 }},
	ForceOpen:   {name: "force-open", sort: admission, admit: func(a, _ *Advice) { a.Phi, a.Mode, a.Avoid = 0, coord.RetryNone, 0 }},
	Drain:       {name: "drain", sort: routing, oneEndpoint: true, route: RouteAway},
	Prefer:      {name: "prefer", sort: routing, oneEndpoint: true, route: RouteHere},
	RetriesOff:  {name: "retries-off", sort: retries},
	LocalRules:  {name: "local-rules", sort: shadow, allOfIt: true},
}

// freeze keeps what was in force.
func freeze(a, was *Advice) {
	a.Phi, a.Mode, a.Source, a.Frozen = was.Phi, was.Mode, SourceLocal, true
	a.Avoid, a.Fault, a.Avoiding = was.Avoid, was.Fault, was.Avoiding
	if was.Outage.Down() {
		a.Outage = was.Outage
	}
}

// Route says where an operator wants an endpoint's first attempts to go.
type Route uint8

// The routes.
const (
	RouteUsual Route = iota // no order: to the endpoints where the member is at home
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

// OverrideKinds returns the names of all kinds, for people to read.
func OverrideKinds() string {
	var names []string
	for _, k := range overrideKinds[1:] {
		names = append(names, k.name)
	}
	return strings.Join(names, ", ")
}

// Known reports whether this process obeys orders of this kind. Orders of a kind that a later
// release has added are kept and passed on like any other, but have no effect here.
func (k OverrideKind) Known() bool { return k > 0 && int(k) < len(overrideKinds) }

// Valid is another name of Known.
func (k OverrideKind) Valid() bool { return k.Known() }

// laterKind is the prefix for kinds without a name; their number follows.
const laterKind = "kind-"

// String returns the kind's name, or for example kind-7 if this build does not know the
// seventh.
func (k OverrideKind) String() string {
	switch {
	case k == 0:
		return "unknown"
	case !k.Known():
		return k.Number()
	}
	return overrideKinds[k].name
}

// Number returns the text that every release can read, such as kind-7 for the seventh, known or
// not.
func (k OverrideKind) Number() string { return laterKind + strconv.Itoa(int(k)) }

// OneEndpoint reports whether an override of this kind must name one endpoint and cannot cover
// a whole service.
func (k OverrideKind) OneEndpoint() bool { return k.Known() && overrideKinds[k].oneEndpoint }

// NoEndpoint reports whether an override of this kind must not name an endpoint, because it covers a
// whole service, or with AllServices every one.
func (k OverrideKind) NoEndpoint() bool { return k.Known() && overrideKinds[k].allOfIt }

// MarshalText writes what String returns.
func (k OverrideKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText reads the name of a kind, or its number as String writes it. The error lists
// the names of all kinds.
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

// UnmarshalJSON is like UnmarshalText, but reads any other text as 0, which is no kind. That
// makes documents of later releases readable.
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
