package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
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
	loads := []wideLoad{{16, 4, false}, {40, 4, false}, {64, 4, false}, {16, 60, true}, {64, 60, true}}
	if !testenv.Slow() {
		loads = loads[:1]
	}
	var rows []string
	for _, load := range loads {
		t.Run(fmt.Sprintf("%d %s", load.endpoints(), load.state()), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { rows = append(rows, load.compare(t)) })
		})
	}
	t.Log("| endpoints in use | calls a second | servers | CPU of a member | without a cluster | broadcasts dropped |")
	t.Log("|---|---|---|---|---|---|")
	for _, row := range rows {
		t.Log(row)
	}
}

// wideLoad describes calls to services that have the maximum number of endpoints.
type wideLoad struct {
	services int
	rate     float64 // calls per second, per member and service
	stalled  bool    // all services become unresponsive
}

func (w wideLoad) endpoints() int { return w.services * failover.MaxEndpoints }

func (w wideLoad) state() string {
	if w.stalled {
		return "stalled"
	}
	return "healthy"
}

// compare measures the load without a cluster and with one, and returns a row of the table.
func (w wideLoad) compare(t *testing.T) string {
	f := &fleet{lab: lab{
		settings: settings{pods: failover.MaxEndpoints, rate: w.rate, measureFor: 10 * time.Second},
		open:     nettest.NewVirtual(1).Open, cpu: cpuTime,
		addr: func(i int) string { return fmt.Sprintf("10.0.0.%d:7960", i) },
		note: t.Logf,
	}}
	if _, err := f.gather(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	outside := w.cpuPercent(t, f, false)
	within := w.cpuPercent(t, f, true)
	dropped := uint64(0)
	for _, m := range f.Members() {
		dropped += diagnostics.Of(m).Health().Dropped["cast-overflow"]
	}
	if dropped > 0 && !w.stalled {
		t.Error("broadcasts are dropped although all is well")
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	time.Sleep(time.Minute) // memberlist's goroutines exit after their timeouts.
	return fmt.Sprintf("| %d | %.0f | %s | %.0f %% | %.0f %% | %d |", w.endpoints(), w.rate*float64(w.services), w.state(), within, outside, dropped)
}

// cpuPercent returns a member's share of one core. A stall begins with the measurement.
func (w wideLoad) cpuPercent(t *testing.T, f *fleet, cluster bool) float64 {
	services := newDependencies(w.services, "service")
	l, err := f.call(t.Context(), services, cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer l.end()
	time.Sleep(15 * time.Second)
	for _, u := range services {
		u.stalled.Store(w.stalled)
	}
	return *f.watch(t.Context(), "").CPU
}
