package otel_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// hooks are those that a failover.Config has in four places.
func hooks(c *failover.Config) []any {
	return []any{&c.Retry.Hooks, &c.Budget.Hooks, &c.Breaker.Hooks, &c.Hooks}
}

// TestInstrumentSetsAllHooks checks that Instrument sets every hook that Retry, Budget, Breaker and
// Failover return.
func TestInstrumentSetsAllHooks(t *testing.T) {
	l := newLab(t)
	var got failover.Config
	l.Instrument(&got)
	want := failover.Config{
		Retry: retry.Policy{Hooks: l.Retry()}, Budget: retry.BudgetConfig{Hooks: l.Budget()},
		Breaker: breaker.Config{Hooks: l.Breaker()}, Hooks: l.Failover(),
	}
	for i, set := range hooks(&got) {
		is, should := reflect.ValueOf(set).Elem(), reflect.ValueOf(hooks(&want)[i]).Elem()
		for f := range is.NumField() {
			if is.Field(f).IsNil() != should.Field(f).IsNil() {
				t.Errorf("%T.%s is set: %t", set, is.Type().Field(f).Name, !is.Field(f).IsNil())
			}
		}
	}
}

// TestInstrumentKeepsExistingHooks checks that the program's hooks are still called, in addition to
// those of the Telemetry.
func TestInstrumentKeepsExistingHooks(t *testing.T) {
	var c failover.Config
	var called []string
	for _, set := range hooks(&c) {
		own := reflect.ValueOf(set).Elem()
		for i := range own.NumField() {
			hook := own.Type().Field(i)
			own.Field(i).Set(reflect.MakeFunc(hook.Type, func(args []reflect.Value) []reflect.Value {
				called = append(called, hook.Name)
				return args[:hook.Type.NumOut()] // the context, if it returns one
			}))
		}
	}
	l := newLab(t)
	l.Instrument(&c)
	c.Endpoints, c.Retry.BaseDelay = []failover.Endpoint{{Name: "a"}}, -1
	g, err := failover.New("payments", c)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	if err := g.Do(t.Context(), inSequence(errDown)); err != nil {
		t.Fatal(err)
	}
	want := []string{"Made", "Made", "CallStart", "Routed", "AttemptStart", "AttemptEnd", "Wait", "Routed", "AttemptStart", "AttemptEnd", "CallEnd"}
	if !slices.Equal(called, want) {
		t.Errorf("called %q, not %q", called, want)
	}
	if n := len(l.rec.Ended()); n != 3 {
		t.Errorf("%d spans, not those of a call and two attempts", n)
	}
}
