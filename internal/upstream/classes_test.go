package upstream_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// call lets a member call an endpoint n times, a third of the calls each critical-plus, critical and sheddable. It
// returns how many of each class went.
func call(e *upstream.Endpoint, n int, rng *rand.Rand) (went [criticality.Classes]int) {
	for i := range n {
		c := [...]inspect.Class{inspect.CriticalPlus, inspect.Critical, inspect.Sheddable}[i%3]
		r := rng.Uint32()
		e.CountDemand(r >> 16)
		e.CountClass(c, r>>16)
		if e.Admit(e.Advice().AdmitRatioOf(c), r) {
			went[criticality.Of(c)]++
		}
	}
	return went
}

// TestHigherClassesGoFirst checks that an admit ratio of 0.5 admits all critical-plus calls, half
// of the critical ones, and no sheddable one.
func TestHigherClassesGoFirst(t *testing.T) {
	for name, mix := range map[string]model.Mix{
		"by the mix of all members": {Plus: 42, Sheddable: 42},
		"by its own mix":            {}, // Aggregators of older releases report no mix.
	} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 2))
			e := upstream.NewService("s").Endpoint("e")
			call(e, 3000, rng)
			s := e.SampleAt(time.Second)
			if s.Mix.Plus != 42 || s.Mix.Sheddable != 42 || s.ShedsByClass {
				t.Errorf("reports %v, sorts %v", s.Mix, s.ShedsByClass)
			}
			e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Mix: mix})
			if !e.SampleAt(2 * time.Second).ShedsByClass {
				t.Error("does not report that it sends higher classes first")
			}
			if went := call(e, 30000, rng); went[0] < 9900 || went[1] < 4500 || went[1] > 5500 || went[3] > 100 {
				t.Errorf("%v of 10000 went", went)
			}
		})
	}
}

// TestAllClassesProbe checks that all classes share the probes while nothing succeeds.
func TestAllClassesProbe(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	e := upstream.NewService("s").Endpoint("e")
	call(e, 3000, rng)
	e.SampleAt(time.Second)
	e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 100, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Failures: 50, Outcomes: 50}})
	if went := call(e, 30000, rng); min(went[0], went[1], went[3]) < 60 || max(went[0], went[1], went[3]) > 140 {
		t.Errorf("%v went, want 100 of each class", went)
	}
}

// TestWithoutClasses checks that the admit ratio is the same for all classes while no caller uses
// classes, and while an operator has set it.
func TestWithoutClasses(t *testing.T) {
	e := upstream.NewService("s").Endpoint("e")
	e.CountDemand(0)
	e.SampleAt(time.Second)
	advice := model.Advice{AdmitRatio: 1234, Source: inspect.SourceCluster}
	e.Publish(advice)
	for c := inspect.CriticalPlus; c <= inspect.Sheddable; c++ {
		if got := e.Advice().AdmitRatioOf(c); got != 1234 {
			t.Errorf("%v: %d", c, got)
		}
	}
	if s := e.SampleAt(2 * time.Second); s.ShedsByClass || s.Mix != (model.Mix{}) {
		t.Errorf("reports %v, sorts %v", s.Mix, s.ShedsByClass)
	}
	advice.Source, advice.Mix = inspect.SourceOperator, model.Mix{Plus: 100}
	e.Publish(advice)
	if got := e.Advice().AdmitRatioOf(inspect.Sheddable); got != 1234 {
		t.Errorf("an operator's order lets %d of the sheddable calls go", got)
	}
}

// TestUsersAreAdmittedConsistently checks that at an admit ratio of 0.5 each user has either all
// calls admitted or none.
func TestUsersAreAdmittedConsistently(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	e := upstream.NewService("s").Endpoint("e")
	e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Source: inspect.SourceCluster})
	const users, calls = 1000, 10
	whole, parts := 0, 0
	for range users {
		turn, went := criticality.UserHashOf(rng.Uint32()), 0
		for range calls {
			if e.AdmitClass(e.Advice(), inspect.Critical, turn, rng.Uint32()) {
				went++
			}
		}
		switch went {
		case 0:
		case calls:
			whole++
		default:
			parts++
		}
	}
	if whole < users*4/10 || whole > users*6/10 || parts > users/20 {
		t.Errorf("%d of %d users were served, and %d in part", whole, users, parts)
	}
}

// TestOneUser checks that the admit ratio holds in the long run if a single user makes all calls.
func TestOneUser(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, turn := range []criticality.UserHash{1, criticality.UserHash(model.AdmitAll)} {
		e := upstream.NewService("s").Endpoint("e")
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 4, Source: inspect.SourceCluster})
		went := 0
		const calls = 10_000
		for range calls {
			if e.AdmitClass(e.Advice(), inspect.Critical, turn, rng.Uint32()) {
				went++
			}
		}
		if went < calls/5 || went > calls*3/10 {
			t.Errorf("turn %d: %d of %d calls went", turn, went, calls)
		}
	}
}

// TestRefusedByClass checks which of the calls that are refused, or would be in shadow mode, are counted by class.
func TestRefusedByClass(t *testing.T) {
	for _, shadow := range []bool{false, true} {
		rng := rand.New(rand.NewPCG(1, 2))
		s := upstream.NewService("s")
		s.Shadow(upstream.ShadowByCluster, shadow)
		e := s.Endpoint("e")
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Mix: model.Mix{Plus: 42, Sheddable: 42}})
		for i := range 30_000 {
			c := [...]inspect.Class{inspect.CriticalPlus, inspect.Critical, inspect.Sheddable}[i%3]
			r, a := rng.Uint32(), e.Advice()
			if a.AdmitRatio < model.AdmitAll && !e.AdmitClass(a, c, 0, r) {
				e.Refused(c, r>>16)
				continue
			}
			e.SendClassed(a, c, time.Second, 1, r).End(model.Success, time.Millisecond)
		}
		n := e.Tally()
		got, all := n.ByClass, n.Refused
		if shadow {
			got, all = n.WouldByClass, n.WouldRefuse.OK
		}
		if got.Sheddable < 9900 || got.CriticalPlus > 100 || got.Critical > 0 || all < 14_000 || all > 16_000 {
			t.Errorf("shadow mode %v: %d are refused, of these %+v", shadow, all, got)
		}
		if since := model.ClassCountsSince(got, inspect.ClassCounts{}, all); since.Critical != all-got.Sheddable-got.CriticalPlus {
			t.Errorf("in all %+v", since)
		}
	}
}
