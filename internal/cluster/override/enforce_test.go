package override_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestEnforce checks that first attempts return over several seconds after an override that blocked
// them all, still attributed to that override, and that a second freeze keeps the frozen advice.
func TestEnforce(t *testing.T) {
	x, now := override.Enforcer{}, time.Hour
	well := model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}
	open := model.Overrides{Admission: &inspect.Override{Kind: inspect.ForceOpen}}
	if a := x.Enforce(now, well, open); a.AdmitRatio != 0 || a.Source != inspect.SourceOperator {
		t.Fatalf("%+v", a)
	}
	last := model.Ratio(0)
	for s := range 4 {
		now += time.Second
		a := x.Enforce(now, well, model.Overrides{})
		if a.AdmitRatio <= last || a.AdmitRatio == model.AdmitAll || !a.Override.Revoked || a.Override.Kind != inspect.ForceOpen || a.AsOf != time.Hour || !a.Overridden() {
			t.Errorf("%d s after: %+v", s+1, a)
		}
		last = a.AdmitRatio
	}
	now += time.Second
	if a := x.Enforce(now, well, model.Overrides{}); a.AdmitRatio != model.AdmitAll || a.InForce() || x.Reopening() {
		t.Errorf("at last: %+v", a)
	}
	closed := model.Overrides{Admission: &inspect.Override{Kind: inspect.ForceClosed}}
	x.Enforce(now, well, open)
	if a := x.Enforce(now, well, closed); a.AdmitRatio != model.AdmitAll {
		t.Errorf("forced closed at once: %+v", a)
	}
	if a := x.Enforce(now, well, model.Overrides{}); a.InForce() {
		t.Errorf("what was not held down does not come back slowly: %+v", a)
	}

	dimmed := model.Advice{AdmitRatio: model.RatioOf(.05), Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3}
	for range 2 {
		freeze := model.Overrides{Admission: &inspect.Override{Kind: inspect.Freeze}}
		if a := x.Enforce(now, well, freeze); a.AdmitRatio != model.AdmitAll || !a.Frozen {
			t.Errorf("frozen: %+v", a)
		}
		if a := x.Enforce(now, dimmed, freeze); a.AdmitRatio != model.AdmitAll || a.Mode != inspect.RetryAll {
			t.Errorf("frozen, and changed: %+v", a)
		}
		well = dimmed // the cluster's advice when the next freeze comes
	}
}

// TestAgeOfOverrides checks that an override's age is not reset when one of another category begins
// or ends.
func TestAgeOfOverrides(t *testing.T) {
	var x override.Enforcer
	overrides, want := model.Overrides{}, model.Advice{}
	for now := time.Hour; now < time.Hour+time.Minute; now += time.Second {
		switch now {
		case time.Hour:
			overrides.Admission, want.AsOf = &inspect.Override{Kind: inspect.ForceOpen}, now
		case time.Hour + 10*time.Second:
			overrides.Retries, want.RetriesOffAt = &inspect.Override{Kind: inspect.RetriesOff}, now
		case time.Hour + 20*time.Second:
			overrides.Routing = &inspect.Override{Kind: inspect.Drain}
		case time.Hour + 30*time.Second:
			overrides.Routing = nil
		case time.Hour + 40*time.Second:
			overrides.Admission, want.AsOf = &inspect.Override{Kind: inspect.ForceOpen}, now
		}
		if a := x.Enforce(now, model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}, overrides); a.AsOf != want.AsOf || a.RetriesOffAt != want.RetriesOffAt {
			t.Errorf("%v: in force since %v, and retries off since %v; want %v and %v", now, a.AsOf, a.RetriesOffAt, want.AsOf, want.RetriesOffAt)
		}
	}
}

// TestReopens checks that the admit ratio doubles every second after an override that held it down,
// and never exceeds the cluster's value.
func TestReopens(t *testing.T) {
	for _, tc := range []struct {
		from, cluster float64
		want          []float64
	}{
		{0, 1, []float64{1. / 32, 1. / 16, .125, .25, .5, 1, 1}},
		{.3, 1, []float64{.3, .6, 1, 1}},
		{0, .2, []float64{1. / 32, 1. / 16, .125, .2, .2}},
		{.5, .1, []float64{.1, .1}},
	} {
		held := &inspect.Override{Kind: inspect.Freeze}
		if tc.from == 0 {
			held.Kind = inspect.ForceOpen
		}
		var x override.Enforcer
		says := func(admitRatio float64) model.Advice {
			return model.Advice{AdmitRatio: model.RatioOf(admitRatio), Source: inspect.SourceCluster, FreshVerdicts: 3}
		}
		x.Enforce(time.Minute, says(tc.from), model.Overrides{Admission: held})
		advice := says(tc.cluster)
		for s, want := range tc.want {
			a := x.Enforce(time.Minute+time.Duration(s)*time.Second, advice, model.Overrides{})
			over := !x.Reopening()
			if d := a.AdmitRatio.Float() - want; d > .001 || d < -.001 || over != (a.AdmitRatio == advice.AdmitRatio) || over == a.Overridden() || over != (want == tc.cluster) {
				t.Errorf("from %v, %d s later: %v, over %v; want %v", tc.from, s, a.AdmitRatio.Float(), over, want)
			}
		}
	}
}

// TestBusyMembersObey checks that overrides bind members that otherwise use their own concurrency
// limit, also during the ramp-up afterwards.
func TestBusyMembersObey(t *testing.T) {
	told := model.Advice{AdmitRatio: model.AdmitAll / 2, Source: inspect.SourceCluster, FreshVerdicts: 3, RecentlyCoordinated: true, Advisory: true}
	for _, kind := range []inspect.OverrideKind{inspect.Freeze, inspect.ForceClosed, inspect.ForceOpen} {
		x, now := override.Enforcer{}, time.Hour
		if a := x.Enforce(now, told, model.Overrides{Admission: &inspect.Override{Kind: kind}}); !a.ReplacesBreaker() {
			t.Errorf("%v does not bind: %+v", kind, a)
		}
		if a := x.Enforce(now+time.Second, told, model.Overrides{}); a.ReplacesBreaker() != x.Reopening() {
			t.Errorf("after %v: %+v", kind, a)
		}
	}
}
