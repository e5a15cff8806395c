package scenario

import (
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// tally records how many calls were wanted, by second.
type tally struct {
	retryWatch
	wanted []int
}

func (t *tally) After(w *sim.World) { t.wanted = w.Service(0).Count.Wanted }

func (*tally) Sent(*sim.World, *sim.Member, int, *sim.Attempt) {}

// TestSameDemand checks that with every extra fault all strategies get the same number of calls in
// each second, even if failed calls are made again.
func TestSameDemand(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for i, x := range Extras {
		t.Run(x.ID, func(t *testing.T) {
			testenv.Sample(t, i%4 == 0)
			t.Parallel()
			wanted := func(strategy sim.Strategy) []int {
				var l tally
				longStall.Run(Params{N: 5, Seed: 3, Capacity: 200, Strategy: strategy, Extras: []Extra{x}, Watch: &l})
				return l.wanted
			}
			if ours, plain := wanted(sim.Murmuration(sim.Options{})), wanted(sim.NoRetries()); !slices.Equal(ours, plain) {
				t.Errorf("%s: %v calls with the library's client, %v with one without retries", x.ID, ours, plain)
			}
		})
	}
}
