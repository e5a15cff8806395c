package scenario

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestOrdinaryService checks that three replicas with some dozens of calls per second recover soon
// after a service's latency returns to normal, although they have few responses to go by.
func TestOrdinaryService(t *testing.T) {
	t.Parallel()
	s, err := Find("S3q")
	if err != nil {
		t.Fatal(err)
	}
	for _, calls := range []float64{10, 20, 30, 45, 60, 150} {
		t.Run(fmt.Sprint(calls, " a second"), func(t *testing.T) {
			testenv.Sample(t, calls <= 45)
			t.Parallel()
			for seed := range uint64(5) {
				r := s[0].Run(Params{N: 3, Capacity: calls, Rho: 1, Seed: seed, Strategy: sim.Murmuration(sim.Options{})})
				t.Logf("seed %d: %.3f of the calls succeed, all is well after %s", seed, r.Goodput, seconds(r.Recovery))
				if r.Recovery == nil || *r.Recovery > 6 || r.Goodput < .68 {
					t.Errorf("seed %d: out of bounds", seed)
				}
			}
		})
	}
}

// TestOrdinaryServiceWithErrors checks that an endpoint that fails 60 % of the requests at any
// load, and serves the others at its normal latency, is not judged overloaded because of a few
// consecutive failures.
func TestOrdinaryServiceWithErrors(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, test := range []struct {
		scenario, extras string
		calls, capacity  float64
		least            float64
	}{
		{"S4-60b", "roomy", 30, 30, .91},
		{"S4-60b", "roomy", 100, 100, .91},
		{"S4-60c", "", 32, 40, .67},
		{"S4-60c", "", 48, 60, .7},
	} {
		t.Run(fmt.Sprint(test.scenario, ", ", test.calls, " a second"), func(t *testing.T) {
			t.Parallel()
			s, err := Find(test.scenario)
			if err != nil {
				t.Fatal(err)
			}
			extras, err := FindExtras(test.extras)
			if err != nil {
				t.Fatal(err)
			}
			sum, seeds := 0., few(1, 2, 3, 4, 5, 6, 7, 8)
			for _, seed := range seeds {
				sum += s[0].Run(Params{N: 3, Capacity: test.capacity, Rho: test.calls / test.capacity, Seed: uint64(seed), Strategy: sim.Murmuration(sim.Options{}), Extras: extras}).Goodput
			}
			if mean := sum / float64(len(seeds)); mean < test.least {
				t.Errorf("%.3f of the calls succeed", mean)
			}
		})
	}
}

// TestOneBadPath checks that if one of a few replicas has a lossy path to an endpoint, it retries
// its calls until they succeed, as it would without a cluster.
func TestOneBadPath(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	s, err := Find("S12")
	if err != nil {
		t.Fatal(err)
	}
	for _, members := range []int{2, 3, 5} {
		for seed := range uint64(3) {
			if r := s[0].Run(Params{N: members, Capacity: 300, Rho: .8, Seed: seed, Strategy: sim.Murmuration(sim.Options{})}); r.Goodput < .97 {
				t.Errorf("%d members, seed %d: %.3f of the calls succeed", members, seed, r.Goodput)
			}
		}
	}
}

// TestVanishingCalls checks that members with enough traffic to decide locally learn from the
// cluster that requests are being lost, and that the endpoint is not overloaded.
func TestVanishingCalls(t *testing.T) {
	t.Parallel()
	s, err := Find("S4-60b")
	if err != nil {
		t.Fatal(err)
	}
	r := s[0].Run(Params{N: 12, Capacity: 50, Timeout: 400 * time.Millisecond, Seed: 1, Strategy: sim.Murmuration(sim.Options{})})
	if r.Goodput < .9 {
		t.Errorf("%.3f of the calls succeed", r.Goodput)
	}
}

// TestCostlyRefusals uses a server for which a refusal costs half as much as a request, so that
// retries alone would keep it overloaded. Without retries, 0.8 of the calls succeed.
func TestCostlyRefusals(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	s, err := Find("S4-30c")
	if err != nil {
		t.Fatal(err)
	}
	extras, err := FindExtras("tiny-queue")
	if err != nil {
		t.Fatal(err)
	}
	const seeds = 2
	mean := 0.
	for seed := range uint64(seeds) {
		p := Params{N: 25, Capacity: 30, Rho: .87, Timeout: 1800 * time.Millisecond, Seed: seed, Strategy: sim.Murmuration(sim.Options{}), Extras: extras}
		mean += s[0].Run(p).Goodput / seeds
	}
	if mean < .69 {
		t.Errorf("%.3f of the calls succeed", mean)
	}
}
