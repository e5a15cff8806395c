package facts_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
)

var issued = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// TestWhichOrderCounts checks that an order about the endpoint outranks one about its service,
// that among equals the later one counts, and that orders of different sorts work together.
func TestWhichOrderCounts(t *testing.T) {
	on := func(id, endpoint string, kind facts.OverrideKind, after time.Duration) *facts.Override {
		return &facts.Override{ID: id, Service: "svc", Endpoint: endpoint, Kind: kind, Issued: issued.Add(after)}
	}
	service := on("1", "", facts.ForceOpen, time.Hour)
	early := on("2", "a", facts.ForceClosed, 0)
	late := on("3", "a", facts.Freeze, time.Minute)
	drain := on("4", "a", facts.Drain, 0)
	prefer := on("5", "a", facts.Prefer, time.Second)
	retries := on("6", "", facts.RetriesOff, 0)
	foreign := &facts.Override{ID: "7", Service: "other", Kind: facts.ForceOpen, Issued: issued.Add(2 * time.Hour)}
	all := []*facts.Override{service, early, late, drain, prefer, retries, foreign}
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.Permutation(all).Draw(t, "orders")
		if o := facts.OrdersOn(all, "svc", "a"); o != (facts.Orders{Admission: late, Retries: retries, Routing: prefer}) {
			t.Fatalf("on a: %+v", o)
		}
		if o := facts.OrdersOn(all, "svc", "b"); o != (facts.Orders{Admission: service, Retries: retries}) {
			t.Fatalf("on b: %+v", o)
		}
		if o := facts.OrdersOn(all, "third", "a"); o != (facts.Orders{}) {
			t.Fatalf("on another service: %+v", o)
		}
	})
}

// TestOrdersApplied checks that an order overrules the cluster in what it is about, and in
// nothing else.
func TestOrdersApplied(t *testing.T) {
	advice := facts.Advice{Phi: facts.PhiOf(.25), Mode: joint.RetryRatio, Source: facts.SourceCluster, Fresh: 3, Evidence: facts.Evidence{Outcomes: 9}}
	frozen := facts.Advice{Phi: facts.PhiOf(.5), Mode: joint.RetryAll}
	x := func(kind facts.OverrideKind) *facts.Override { return &facts.Override{Kind: kind} }
	for _, tc := range []struct {
		orders facts.Orders
		phi    float64
		mode   joint.Mode
		source facts.Source
	}{
		{facts.Orders{}, .25, joint.RetryRatio, facts.SourceCluster},
		{facts.Orders{Admission: x(facts.ForceClosed)}, 1, joint.RetryAll, facts.SourceOperator},
		{facts.Orders{Admission: x(facts.ForceOpen)}, 0, joint.RetryNone, facts.SourceOperator},
		{facts.Orders{Admission: x(facts.Freeze)}, .5, joint.RetryAll, facts.SourceOperator},
		{facts.Orders{Retries: x(facts.RetriesOff)}, .25, joint.RetryRatio, facts.SourceCluster},
		{facts.Orders{Admission: x(facts.ForceClosed), Retries: x(facts.RetriesOff)}, 1, joint.RetryAll, facts.SourceOperator},
		{facts.Orders{Routing: x(facts.Drain)}, .25, joint.RetryRatio, facts.SourceCluster},
	} {
		a := tc.orders.Apply(advice, frozen, time.Second)
		if a.Phi != facts.PhiOf(tc.phi) || a.Mode != tc.mode || a.Source != tc.source || a.Fresh != 3 || a.Routing != tc.orders.Routing {
			t.Errorf("%+v: %+v", tc.orders, a)
		}
		if op := tc.source == facts.SourceOperator; (a.Override != nil) != op || op != (a.AsOf == time.Second) || op == (a.Evidence.Outcomes == 9) {
			t.Errorf("%+v: decided by %+v", tc.orders, a)
		}
		off := tc.orders.Retries != nil
		if want := map[bool]joint.Mode{false: tc.mode, true: joint.RetryNone}[off]; a.RetryMode() != want || off != (a.RetriesOffAt == time.Second) {
			t.Errorf("%+v: retries %v since %v", tc.orders, a.RetryMode(), a.RetriesOffAt)
		}
		if a.Ordered() != (tc.orders.Admission != nil) {
			t.Errorf("%+v: ordered %v", tc.orders, a.Ordered())
		}
	}
	// If the cluster restricts nothing, a freeze can only keep the state of the local breaker.
	well := facts.Advice{Phi: facts.PhiFull, Source: facts.SourceLocal}
	freeze := facts.Orders{Admission: x(facts.Freeze)}
	if a := freeze.Apply(advice, well, time.Second); a.InForce() || !a.Frozen || !a.Ordered() || a.Override == nil || a.AsOf != time.Second {
		t.Errorf("frozen while all was well: %+v", a)
	}
	off := facts.Orders{Retries: x(facts.RetriesOff)}
	if a := off.Apply(facts.Advice{Phi: facts.PhiFull}, well, 0); a.InForce() || a.RetryMode() != joint.RetryNone {
		t.Errorf("without retries: %+v", a)
	}
}

// TestEachKindDoesSomething checks that the table of kinds is complete: an order of each kind
// has an effect, and only within its sort.
func TestEachKindDoesSomething(t *testing.T) {
	advice := facts.Advice{Phi: facts.PhiOf(.25), Mode: joint.RetryRatio, Source: facts.SourceCluster, Fresh: 3}
	for k := facts.OverrideKind(1); k.Known(); k++ {
		x := &facts.Override{Service: "svc", Endpoint: "a", Kind: k}
		o := facts.OrdersOn([]*facts.Override{x}, "svc", "a")
		if k.NoEndpoint() { // it decides whether the others count
			if a := o.Apply(advice, advice, 0); a != advice || facts.LocalRulesFor([]*facts.Override{x}, "svc") != x {
				t.Errorf("%v: %+v", k, a)
			}
			continue
		}
		a := o.Apply(advice, facts.Advice{Phi: facts.PhiFull}, time.Second)
		admits, stops, routes := a.Phi != advice.Phi, a.Mode == advice.Mode && a.RetryMode() == joint.RetryNone, k.Route() != facts.RouteUsual
		if n := count(admits, stops, routes); n != 1 || admits != (a.Override == x) || stops != (a.RetriesOff == x) || routes != (a.Routing == x) {
			t.Errorf("%v: %d effects: %+v", k, n, a)
		}
	}
	if r := facts.OverrideKind(200).Route(); r != facts.RouteUsual {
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
	for k := facts.OverrideKind(1); k != 0; k++ {
		for _, text := range []string{k.String(), k.Number()} {
			var back, read facts.OverrideKind
			if err := back.UnmarshalText([]byte(text)); err != nil || back != k {
				t.Errorf("%s: %v, %v", text, back, err)
			}
			if err := json.Unmarshal([]byte(`"`+text+`"`), &read); err != nil || read != k {
				t.Errorf("%s as JSON: %v, %v", text, read, err)
			}
		}
		if k <= facts.RetriesOff && (!k.Known() || k.OneEndpoint() != (k == facts.Drain || k == facts.Prefer)) || k.Known() == (k.String() == k.Number()) {
			t.Errorf("%v: known %t, about one endpoint %t", k, k.Known(), k.OneEndpoint())
		}
	}
	for _, bad := range []string{"", "unknown", "panic", "kind-", "kind-0", "kind-256", "kind--1", "kind-x"} {
		k := facts.Drain
		if err := k.UnmarshalText([]byte(bad)); err == nil || !strings.Contains(err.Error(), "freeze, force-closed, force-open, drain, prefer, retries-off") {
			t.Errorf("%q: %v, %v", bad, k, err)
		}
		if err := json.Unmarshal([]byte(`"`+bad+`"`), &k); err != nil || k != 0 || k.Known() {
			t.Errorf("%q as JSON: %v, %v", bad, k, err)
		}
	}
	if err := json.Unmarshal([]byte(`7`), new(facts.OverrideKind)); err == nil {
		t.Error("a number was read as a kind")
	}
}

// TestUnknownKindsCountForNothing checks that an order of a later release has no effect and
// does not cancel that of another order.
func TestUnknownKindsCountForNothing(t *testing.T) {
	later := &facts.Override{ID: "2", Service: "svc", Endpoint: "a", Kind: 200, Issued: issued.Add(time.Hour)}
	freeze := &facts.Override{ID: "1", Service: "svc", Endpoint: "a", Kind: facts.Freeze, Issued: issued}
	if o := facts.OrdersOn([]*facts.Override{later}, "svc", "a"); o != (facts.Orders{}) {
		t.Errorf("alone: %+v", o)
	}
	if o := facts.OrdersOn([]*facts.Override{later, freeze}, "svc", "a"); o != (facts.Orders{Admission: freeze}) {
		t.Errorf("before a freeze: %+v", o)
	}
	if later.Outranks(freeze) || freeze.Outranks(later) || later.Outranks(later) {
		t.Error("it outranks, or is outranked")
	}
}

// TestOverlap checks which orders may come into force where another one ends.
func TestOverlap(t *testing.T) {
	at := func(k facts.OverrideKind, service, endpoint string) *facts.Override {
		return &facts.Override{Kind: k, Service: service, Endpoint: endpoint}
	}
	for _, tc := range []struct {
		a, b *facts.Override
		want bool
	}{
		{at(facts.ForceOpen, "svc", "a"), at(facts.ForceOpen, "svc", "a"), true},
		{at(facts.ForceOpen, "svc", "a"), at(facts.Freeze, "svc", ""), true},
		{at(facts.ForceOpen, "svc", "a"), at(facts.ForceOpen, "svc", "b"), false},
		{at(facts.ForceOpen, "svc", ""), at(facts.ForceOpen, "other", ""), false},
		{at(facts.ForceOpen, "svc", "a"), at(facts.Drain, "svc", "a"), false},
		{at(facts.LocalRules, "svc", ""), at(facts.LocalRules, facts.AllServices, ""), true},
		{at(200, "svc", ""), at(200, "svc", ""), false},
	} {
		if facts.Overlap(tc.a, tc.b) != tc.want || facts.Overlap(tc.b, tc.a) != tc.want {
			t.Errorf("%+v and %+v: want %v", tc.a, tc.b, tc.want)
		}
	}
}
