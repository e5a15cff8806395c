package model_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

var issued = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// TestOverridePrecedence checks that an override of an endpoint outranks one of its service, that
// the later of two equals applies, and that overrides of different categories combine.
func TestOverridePrecedence(t *testing.T) {
	on := func(id, endpoint string, kind inspect.OverrideKind, after time.Duration) *inspect.Override {
		return &inspect.Override{ID: id, Service: "svc", Endpoint: endpoint, Kind: kind, Issued: issued.Add(after)}
	}
	service := on("1", "", inspect.ForceOpen, time.Hour)
	early := on("2", "a", inspect.ForceClosed, 0)
	late := on("3", "a", inspect.Freeze, time.Minute)
	drain := on("4", "a", inspect.Drain, 0)
	prefer := on("5", "a", inspect.Prefer, time.Second)
	retries := on("6", "", inspect.RetriesOff, 0)
	foreign := &inspect.Override{ID: "7", Service: "other", Kind: inspect.ForceOpen, Issued: issued.Add(2 * time.Hour)}
	all := []*inspect.Override{service, early, late, drain, prefer, retries, foreign}
	property.Check(t, func(t *rapid.T) {
		all := rapid.Permutation(all).Draw(t, "orders")
		if o := model.OverridesOn(all, "svc", "a"); o != (model.Overrides{Admission: late, Retries: retries, Routing: prefer}) {
			t.Fatalf("on a: %+v", o)
		}
		if o := model.OverridesOn(all, "svc", "b"); o != (model.Overrides{Admission: service, Retries: retries}) {
			t.Fatalf("on b: %+v", o)
		}
		if o := model.OverridesOn(all, "third", "a"); o != (model.Overrides{}) {
			t.Fatalf("on another service: %+v", o)
		}
	})
}

// TestOverridesApplied checks that an override takes precedence over the cluster only in the aspect
// that it controls.
func TestOverridesApplied(t *testing.T) {
	advice := model.Advice{AdmitRatio: model.RatioOf(.25), Mode: inspect.RetryRatio, Source: inspect.SourceCluster, FreshVerdicts: 3, Evidence: inspect.Evidence{Outcomes: 9}}
	frozen := model.Advice{AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryAll}
	x := func(kind inspect.OverrideKind) *inspect.Override { return &inspect.Override{Kind: kind} }
	for _, tc := range []struct {
		orders model.Overrides
		phi    float64
		mode   inspect.RetryMode
		source inspect.Source
	}{
		{model.Overrides{}, .25, inspect.RetryRatio, inspect.SourceCluster},
		{model.Overrides{Admission: x(inspect.ForceClosed)}, 1, inspect.RetryAll, inspect.SourceOperator},
		{model.Overrides{Admission: x(inspect.ForceOpen)}, 0, inspect.RetryNone, inspect.SourceOperator},
		{model.Overrides{Admission: x(inspect.Freeze)}, .5, inspect.RetryAll, inspect.SourceOperator},
		{model.Overrides{Retries: x(inspect.RetriesOff)}, .25, inspect.RetryRatio, inspect.SourceCluster},
		{model.Overrides{Admission: x(inspect.ForceClosed), Retries: x(inspect.RetriesOff)}, 1, inspect.RetryAll, inspect.SourceOperator},
		{model.Overrides{Routing: x(inspect.Drain)}, .25, inspect.RetryRatio, inspect.SourceCluster},
	} {
		a := tc.orders.Apply(advice, frozen, time.Second)
		if a.AdmitRatio != model.RatioOf(tc.phi) || a.Mode != tc.mode || a.Source != tc.source || a.FreshVerdicts != 3 || a.Routing != tc.orders.Routing {
			t.Errorf("%+v: %+v", tc.orders, a)
		}
		if op := tc.source == inspect.SourceOperator; (a.Override != nil) != op || op != (a.AsOf == time.Second) || op == (a.Evidence.Outcomes == 9) {
			t.Errorf("%+v: decided by %+v", tc.orders, a)
		}
		off := tc.orders.Retries != nil
		if want := map[bool]inspect.RetryMode{false: tc.mode, true: inspect.RetryNone}[off]; a.RetryMode() != want || off != (a.RetriesOffAt == time.Second) {
			t.Errorf("%+v: retries %v since %v", tc.orders, a.RetryMode(), a.RetriesOffAt)
		}
		if a.Overridden() != (tc.orders.Admission != nil) {
			t.Errorf("%+v: ordered %v", tc.orders, a.Overridden())
		}
	}
	// If the cluster restricts nothing, a freeze can only keep the state of the local breaker.
	well := model.Advice{AdmitRatio: model.AdmitAll, Source: inspect.SourceLocal}
	freeze := model.Overrides{Admission: x(inspect.Freeze)}
	if a := freeze.Apply(advice, well, time.Second); a.InForce() || !a.Frozen || !a.Overridden() || a.Override == nil || a.AsOf != time.Second {
		t.Errorf("frozen while all was well: %+v", a)
	}
	off := model.Overrides{Retries: x(inspect.RetriesOff)}
	if a := off.Apply(model.Advice{AdmitRatio: model.AdmitAll}, well, 0); a.InForce() || a.RetryMode() != inspect.RetryNone {
		t.Errorf("without retries: %+v", a)
	}
}

// TestEachKindDoesSomething checks that the table of kinds is complete: an override of each kind
// has an effect, and only within its category.
func TestEachKindDoesSomething(t *testing.T) {
	advice := model.Advice{AdmitRatio: model.RatioOf(.25), Mode: inspect.RetryRatio, Source: inspect.SourceCluster, FreshVerdicts: 3}
	for k := inspect.OverrideKind(1); k.Known(); k++ {
		x := &inspect.Override{Service: "svc", Endpoint: "a", Kind: k}
		o := model.OverridesOn([]*inspect.Override{x}, "svc", "a")
		if model.ForbidsEndpoint(k) { // This kind decides whether the others apply.
			if a := o.Apply(advice, advice, 0); a != advice || model.LocalRulesFor([]*inspect.Override{x}, "svc") != x {
				t.Errorf("%v: %+v", k, a)
			}
			continue
		}
		a := o.Apply(advice, model.Advice{AdmitRatio: model.AdmitAll}, time.Second)
		admits, stops, routes := a.AdmitRatio != advice.AdmitRatio, a.Mode == advice.Mode && a.RetryMode() == inspect.RetryNone, model.RouteOf(k) != model.RouteUsual
		if n := count(admits, stops, routes); n != 1 || admits != (a.Override == x) || stops != (a.RetriesOff == x) || routes != (a.Routing == x) {
			t.Errorf("%v: %d effects: %+v", k, n, a)
		}
	}
	if r := model.RouteOf(inspect.OverrideKind(200)); r != model.RouteUsual {
		t.Errorf("a kind that is not known leads to %v", r)
	}
}

func count(all ...bool) (n int) {
	for _, x := range all {
		if x {
			n++
		}
	}
	return n
}

// TestOverrideKinds checks that the text of every kind can be read back, known or not. A
// misspelt kind is refused, but a document of a later release is not.
func TestOverrideKinds(t *testing.T) {
	for k := inspect.OverrideKind(1); k != 0; k++ {
		for _, text := range []string{k.String(), k.Number()} {
			var back, read inspect.OverrideKind
			if err := back.UnmarshalText([]byte(text)); err != nil || back != k {
				t.Errorf("%s: %v, %v", text, back, err)
			}
			if err := json.Unmarshal([]byte(`"`+text+`"`), &read); err != nil || read != k {
				t.Errorf("%s as JSON: %v, %v", text, read, err)
			}
		}
		if k <= inspect.RetriesOff && (!k.Known() || model.NeedsEndpoint(k) != (k == inspect.Drain || k == inspect.Prefer)) || k.Known() == (k.String() == k.Number()) {
			t.Errorf("%v: known %t, about one endpoint %t", k, k.Known(), model.NeedsEndpoint(k))
		}
	}
	for _, bad := range []string{"", "unknown", "panic", "kind-", "kind-0", "kind-256", "kind--1", "kind-x"} {
		k := inspect.Drain
		if err := k.UnmarshalText([]byte(bad)); err == nil || !strings.Contains(err.Error(), "freeze, force-closed, force-open, drain, prefer, retries-off") {
			t.Errorf("%q: %v, %v", bad, k, err)
		}
		if err := json.Unmarshal([]byte(`"`+bad+`"`), &k); err != nil || k != 0 || k.Known() {
			t.Errorf("%q as JSON: %v, %v", bad, k, err)
		}
	}
	if err := json.Unmarshal([]byte(`7`), new(inspect.OverrideKind)); err == nil {
		t.Error("a number was read as a kind")
	}
}

// TestUnknownKindsAreIgnored checks that an override of a later release has no effect and does not
// displace another override.
func TestUnknownKindsAreIgnored(t *testing.T) {
	later := &inspect.Override{ID: "2", Service: "svc", Endpoint: "a", Kind: 200, Issued: issued.Add(time.Hour)}
	freeze := &inspect.Override{ID: "1", Service: "svc", Endpoint: "a", Kind: inspect.Freeze, Issued: issued}
	if o := model.OverridesOn([]*inspect.Override{later}, "svc", "a"); o != (model.Overrides{}) {
		t.Errorf("alone: %+v", o)
	}
	if o := model.OverridesOn([]*inspect.Override{later, freeze}, "svc", "a"); o != (model.Overrides{Admission: freeze}) {
		t.Errorf("before a freeze: %+v", o)
	}
	if model.Outranks(later, freeze) || model.Outranks(freeze, later) || model.Outranks(later, later) {
		t.Error("it outranks, or is outranked")
	}
}

// TestOverlap checks which overrides may come into force when another one ends.
func TestOverlap(t *testing.T) {
	at := func(k inspect.OverrideKind, service, endpoint string) *inspect.Override {
		return &inspect.Override{Kind: k, Service: service, Endpoint: endpoint}
	}
	for _, tc := range []struct {
		a, b *inspect.Override
		want bool
	}{
		{at(inspect.ForceOpen, "svc", "a"), at(inspect.ForceOpen, "svc", "a"), true},
		{at(inspect.ForceOpen, "svc", "a"), at(inspect.Freeze, "svc", ""), true},
		{at(inspect.ForceOpen, "svc", "a"), at(inspect.ForceOpen, "svc", "b"), false},
		{at(inspect.ForceOpen, "svc", ""), at(inspect.ForceOpen, "other", ""), false},
		{at(inspect.ForceOpen, "svc", "a"), at(inspect.Drain, "svc", "a"), false},
		{at(inspect.LocalRules, "svc", ""), at(inspect.LocalRules, model.AllServices, ""), true},
		{at(200, "svc", ""), at(200, "svc", ""), false},
	} {
		if model.Overlap(tc.a, tc.b) != tc.want || model.Overlap(tc.b, tc.a) != tc.want {
			t.Errorf("%+v and %+v: want %v", tc.a, tc.b, tc.want)
		}
	}
}
