package scenario

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestNoFalseAlarms checks that without a fault no call fails because of the choice of its pod, and
// that no warning is logged about a healthy pod.
func TestNoFalseAlarms(t *testing.T) {
	for _, s := range Quiet {
		t.Run(s.ID, func(t *testing.T) {
			testenv.Sample(t, s.ID == "Q-spells")
			t.Parallel()
			for _, alone := range []bool{false, true} {
				f := s.Run(Params{N: 10, Seed: 7, Rho: .8, Strategy: sim.Murmuration(sim.Options{Standalone: alone, MaxAttempts: 1})}).Quiet
				if f.Warnings > 0 || f.Errors > .0005 || f.P50 > .05 || f.P99 > .4 {
					t.Errorf("%s, alone: %v: %+v", s.ID, alone, *f)
				}
			}
		})
	}
}

// TestQuietFigures checks the figures with clients whose behaviour is known: they send every call
// to the first pod, which can take a fifth of them, and warn about it from some time on.
func TestQuietFigures(t *testing.T) {
	f := Quiet[0].Run(Params{N: 5, Seed: 1, Rho: .5, Strategy: sim.Strategy{Name: "first", New: func(time.Duration, sim.Env) sim.Client {
		return &first{from: sim.Start + warmUp + 10*time.Second}
	}}}).Quiet
	if f.Warnings != 5 || f.Errors < .7 || f.P99 != 1 {
		t.Errorf("%+v, want five warnings, and most calls to fail", *f)
	}
}

type first struct {
	from time.Duration
	oracle
}

func (f *first) Admit(now time.Duration, a *sim.Attempt) bool {
	f.sure = now >= f.from
	a.Endpoint = 0
	return true
}
