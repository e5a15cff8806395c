package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestManyEndpoints measures the cost of a member with many endpoints. Three members, each an
// aggregator of all services, call services with the maximum number of endpoints. Time is virtual,
// so that a busy machine does not stretch the work; the CPU time is real.
//
//	SLOW=1 go test -run ManyEndpoints -v ./gossipcost
func TestManyEndpoints(t *testing.T) {
	loads := []struct {
		services int
		rate     float64 // calls per second, per member and service
		stalled  bool    // all services become unresponsive
	}{{16, 4, false}, {40, 4, false}, {64, 4, false}, {64, 60, true}}
	if !testenv.Slow() { // All cases together take two minutes.
		loads = loads[:1]
	}
	t.Log("| endpoints in use | calls a second | | CPU of a member | the calls' own | broadcasts dropped |")
	t.Log("|---|---|---|---|---|---|")
	for _, load := range loads {
		virtualtime.Test(t, func(t *testing.T) {
			f := &fleet{lab: lab{
				settings: settings{pods: failover.MaxEndpoints, rate: load.rate, measureFor: 10 * time.Second},
				open:     nettest.NewVirtual(1).Open, cpu: cpuTime,
				addr: func(i int) string { return fmt.Sprintf("10.0.0.%d:7960", i) },
				note: t.Logf,
			}}
			if _, err := f.gather(t.Context(), 3); err != nil {
				t.Fatal(err)
			}
			services := newDependencies(load.services, "service")
			measure := func(cluster bool) cost {
				l, err := f.call(t.Context(), services, cluster)
				if err != nil {
					t.Fatal(err)
				}
				defer l.end()
				time.Sleep(15 * time.Second)
				for _, u := range services {
					u.stalled.Store(cluster && load.stalled)
				}
				return f.watch(t.Context(), "")
			}
			outside, within := measure(false), measure(true)
			dropped := uint64(0)
			for _, m := range f.Members() {
				dropped += m.Health().Dropped["cast-overflow"]
			}
			what := "all well"
			if load.stalled {
				what = "all stop answering"
			}
			t.Logf("| %d | %.0f | %s | %.0f %% | %.0f %% | %d |", load.services*failover.MaxEndpoints, load.rate*float64(load.services), what, *within.CPU, *outside.CPU, dropped)
			if dropped > 0 && !load.stalled {
				t.Error("broadcasts are dropped although all is well")
			}
			if err := f.Close(); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Minute) // memberlist's goroutines exit after their timeouts.
		})
	}
}
