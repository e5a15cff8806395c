package affinity

import (
	"fmt"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

const seeds = 3

// row has the results of one client.
type row struct{ healthy, hotKey, hang, slow result }

// TestAffinity prints the table for README.md, and checks what a key gains and what it may cost.
func TestAffinity(t *testing.T) {
	nettest.SkipUnderRace(t)
	fmt.Println("| client | healthy: misses | mean latency | hot key: busiest pod | failed | a pod hangs: failed | a pod is slow: failed | p99 |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|")
	alone := measure(t, keyless)
	check(t, keyed, alone.hang.failed, alone.slow.p99)

	// A key forfeits much of what a cluster gains at a bad pod, as README.md says. It is therefore held
	// to the figures of separate replicas.
	measure(t, keylessCluster)
	check(t, keyedCluster, alone.hang.failed, alone.slow.p99)

	measure(t, ringHashDefault)
	measure(t, ringHashTuned)
}

// check measures a client that has keys. hangFailures and slowP99 are figures without a key.
func check(t *testing.T, c client, hangFailures, slowP99 float64) {
	r := measure(t, c)
	for _, figure := range []struct {
		what       string
		got, limit float64
	}{
		{"the percentage of misses", r.healthy.missPercent, 15},
		{"the load of the busiest pod with a hot key", r.hotKey.busiest, 1.5},
		{"the number of failures with a hot key", r.hotKey.failed, 0},
		{"the number of failures in a hang", r.hang.failed, 1.25 * hangFailures},
		{"p99 with a slow pod", r.slow.p99, 1.25 * slowP99},
	} {
		if figure.got > figure.limit {
			t.Errorf("%s: %s is %.2f, want at most %.2f", c.name, figure.what, figure.got, figure.limit)
		}
	}
}

// measure runs a client in all scenarios, and prints its row.
func measure(t *testing.T, c client) row {
	r := row{
		healthy: medians(t, c, scenario{}),
		hotKey:  medians(t, c, scenario{hotShare: 0.5}),
		hang:    medians(t, c, scenario{hangs: true}),
		slow:    medians(t, c, scenario{slow: true}),
	}
	fmt.Printf("| %s | %.1f %% | %.0f ms | %.2f | %.0f | %.0f | %.0f | %.0f ms |\n", c.name,
		r.healthy.missPercent, r.healthy.mean, r.hotKey.busiest, r.hotKey.failed, r.hang.failed, r.slow.failed, r.slow.p99)
	return r
}

// medians returns the median of each figure over the seeds.
func medians(t *testing.T, c client, s scenario) result {
	var runs []result
	for seed := range uint64(seeds) {
		runs = append(runs, run(t, c, s, seed+1))
	}
	median := func(figure func(result) float64) float64 {
		var all []float64
		for _, r := range runs {
			all = append(all, figure(r))
		}
		slices.Sort(all)
		return all[len(all)/2]
	}
	return result{
		missPercent: median(func(r result) float64 { return r.missPercent }),
		busiest:     median(func(r result) float64 { return r.busiest }),
		failed:      median(func(r result) float64 { return r.failed }),
		mean:        median(func(r result) float64 { return r.mean }),
		p99:         median(func(r result) float64 { return r.p99 }),
	}
}
