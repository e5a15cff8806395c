package member

import (
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestManyEndpointsRotate checks that a member which calls 64 endpoints reports a few of them in
// each tick, each at least every four seconds, and one that starts to fail immediately.
func TestManyEndpointsRotate(t *testing.T) {
	n := New("self", 1)
	n.SetMembers(NewRoster([]string{"self", "a", "b", "c", "d"}))
	samples := []Samples{{Service: "svc"}}
	for i := range model.MaxEndpoints {
		samples[0].Endpoints = append(samples[0].Endpoints, model.Sample{Endpoint: fmt.Sprint("pod-", i), AdmitRatio: model.AdmitAll})
	}
	now, told := aggregator.Tick, map[string]int{}
	tick := func(i int) (rows map[string]bool) {
		rows = map[string]bool{}
		for j := range samples[0].Endpoints {
			samples[0].Endpoints[j].Totals.Demand++
			samples[0].Endpoints[j].Totals.OK++
		}
		for _, s := range n.Tick(now, samples, 255).Sends {
			if m, err := wire.Decode(s.Data); err == nil && m.Report != nil {
				for _, r := range m.Report.Rows {
					rows[r.Endpoint] = true
					told[r.Endpoint] = i
				}
			}
		}
		now += aggregator.Tick
		return rows
	}
	for i := range 100 {
		rows := tick(i)
		if i > int(trailingTicks) && len(rows) > endpointsPerTick {
			t.Fatalf("tick %d: %d endpoints are reported, want %d", i, len(rows), endpointsPerTick)
		}
		for j := range model.MaxEndpoints {
			if at := told[fmt.Sprint("pod-", j)]; i-at > 16 {
				t.Fatalf("tick %d: pod-%d was last reported at tick %d", i, j, at)
			}
		}
	}
	for i := range 3 {
		samples[0].Endpoints[7].Totals.FailFast++
		if rows := tick(100 + i); !rows["pod-7"] {
			t.Errorf("a failure is not reported at once: %v", rows)
		}
	}
}
