package scenario

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestClasses checks that critical-plus calls succeed while there is capacity for them, at the cost
// of sheddable calls and at almost no cost to the total. It covers an overloaded endpoint, even one
// that sheds load itself, and the failure of a zone's endpoint.
func TestClasses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scenario string
		members  int
		alone    bool    // the members are standalone
		plus     float64 // minimum success rate of critical-plus calls
		costs    float64 // maximum loss of overall goodput
	}{
		{"S3", 1, true, .99, .01}, {"S3", 10, false, .99, .01}, {"S3", 100, false, .95, .01}, // a member's concurrency limit is two or three, so some are refused by chance
		{"S11", 1, true, .99, .01}, {"S11", 10, false, .99, .01}, {"S11", 100, false, .96, .01},
		{"S3r", 10, false, .87, .02}, {"S3r", 100, false, .87, .02}, {"S11r", 10, false, .87, .02}, {"S11r", 100, false, .87, .02}, // some are refused by chance
		{"F1r-3", 10, false, .99, .01}, {"F1r-3", 100, false, .99, .015},
		{"F1r", 10, false, .84, .01}, {"F1b", 10, false, .7, .01}, {"F1r", 100, false, .8, .02}, // there is little capacity for spillover traffic
	} {
		t.Run(fmt.Sprintf("%s, %d members", c.scenario, c.members), func(t *testing.T) {
			if brief() && c.members > 12 {
				t.Skip("takes seconds")
			}
			testenv.Sample(t, c.scenario == "S3")
			t.Parallel()
			found, err := Find(c.scenario)
			if err != nil {
				t.Fatal(err)
			}
			s := found[0]
			p := Params{N: c.members, Seed: 3, Strategy: sim.Murmuration(sim.Options{Standalone: c.alone})}
			without := s.Run(p)
			p.Classes = true
			r := s.Run(p)
			t.Logf("goodput %.3f, without classes %.3f; %+v", r.Goodput, without.Goodput, *r.Classes)
			if r.Classes.CriticalPlus < c.plus || r.Classes.Sheddable > r.Classes.CriticalPlus-.25 || r.Goodput < without.Goodput-c.costs {
				t.Error("out of bounds")
			}
		})
	}
}

// TestPages checks that users who need ten calls get all of them or none, so that some are served.
func TestPages(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	found, err := Find("S11")
	if err != nil {
		t.Fatal(err)
	}
	s := found[0]
	p := Params{N: 10, Seed: 3, Page: 10, Strategy: sim.Murmuration(sim.Options{})}
	without := s.Run(p)
	p.Classes = true
	r := s.Run(p)
	t.Logf("of the pages succeed %+v, without classes %.3f", *r.Classes, without.Classes.Critical)
	if r.Classes.CriticalPlus < .95 || r.Classes.Critical < .7 || without.Classes.Critical > .6 {
		t.Error("out of bounds")
	}
}

// TestGreedyMembers checks that members which suddenly send ten times their load take little from
// the others.
func TestGreedyMembers(t *testing.T) {
	t.Parallel()
	restarted := func(r *run) {
		r.Restart(r.Members()[0])
		greedy(1)(r)
	}
	for i, s := range []Scenario{
		{ID: "1 of 10", Lasts: time.Minute, fault: greedy(1)},
		{ID: "2 of 10", Lasts: time.Minute, fault: greedy(2)},
		{ID: "1 of 10 that has just begun", Lasts: time.Minute, fault: restarted},
	} {
		t.Run(s.ID, func(t *testing.T) {
			t.Parallel()
			r := s.Run(Params{N: 10, Seed: 3, Strategy: sim.Murmuration(sim.Options{})})
			t.Logf("%.3f of the others' calls succeed, %.3f of all", r.Others, r.Goodput)
			if r.Others < []float64{.98, .88, .78}[i] {
				t.Error("out of bounds")
			}
		})
	}
}
