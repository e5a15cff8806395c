package scenario

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestChains checks that a failure does not cascade: the last service gets no more attempts than a
// single hop would send, upstream services are not restricted for its failures, and calls that do
// not need it succeed.
func TestChains(t *testing.T) {
	t.Parallel()
	for _, s := range Chains {
		t.Run(s.ID, func(t *testing.T) {
			testenv.Sample(t, s.ID == "C2-half" || s.ID == "C3-hang" || s.ID == "CP-stall")
			testenv.QuickSample(t, s.ID == "C2-half")
			t.Parallel()
			c := s.Run(Params{N: 24, Seed: 1, Strategy: sim.Murmuration(sim.Options{})}).Chain
			after := .95
			if strings.HasPrefix(s.ID, "CP-") { // the backlog is worked off first
				after = .9
			}
			if c.Before < .99 || c.After < after {
				t.Errorf("%s: %.3f succeed before the fault, %.3f after it", s.ID, c.Before, c.After)
			}
			if strings.HasSuffix(s.ID, "-half") { // retries help, and the cluster grants them
				if c.InFault < .9 {
					t.Errorf("%s: %.3f succeed", s.ID, c.InFault)
				}
				return
			}
			if c.Attempts > 1.2 {
				t.Errorf("%s: %.2f attempts a call at the last service", s.ID, c.Attempts)
			}
			for i, seconds := range c.Restricted[:len(c.Restricted)-1] {
				if seconds > 0 {
					t.Errorf("%s: service %d is restricted for %.1f s instead of the last one", s.ID, i, seconds)
				}
			}
		})
	}
}
