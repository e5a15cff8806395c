package scenario

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// TestSlowPool checks that a service with a connection pool serves a good part of its capacity when
// its latency grows many times. The capacity is half of the load, so at best 0.83 of the calls
// succeed during the fault and the minute after it.
func TestSlowPool(t *testing.T) {
	t.Parallel()
	s, err := Find("S3w")
	if err != nil {
		t.Fatal(err)
	}
	sum, seeds := 0., few(1, 2, 3, 4, 5, 6, 7, 8)
	for _, seed := range seeds {
		sum += s[0].Run(Params{N: 4, Rho: .12, Seed: uint64(seed), Strategy: sim.Murmuration(sim.Options{})}).Goodput
	}
	if mean := sum / float64(len(seeds)); mean < .73 {
		t.Errorf("%.3f of the calls succeed; want .73", mean)
	} else {
		t.Logf("%.3f of the calls succeed", mean)
	}
}
