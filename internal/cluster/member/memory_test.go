package member_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestHealthyTick checks what an aggregator allocates in a healthy tick: messages and new advice,
// but nothing per service or reporter.
func TestHealthyTick(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	const services, ticks = 100, 80
	r, all := member.NewRoster(names(3)), map[string]*member.Member{}
	for _, name := range r.Names {
		all[name] = member.New(name, 1)
		all[name].SetMembers(r)
	}
	samples := make([]member.Samples, services)
	for i := range samples {
		samples[i] = member.Samples{Service: fmt.Sprint("svc", i), Endpoints: []model.Sample{{Endpoint: "e", AdmitRatio: model.AdmitAll, Timeout: time.Second}}}
	}
	var before, after runtime.MemStats
	others := 0 // allocations that are neither messages nor advice
	for tick := range 2 * ticks {
		now := time.Hour + time.Duration(tick)*aggregator.Tick
		for i := range samples {
			c := &samples[i].Endpoints[0].Totals
			c.Demand, c.OK, c.OKLatency = c.Demand+8, c.OK+8, c.OKLatency+time.Second/8
		}
		for _, name := range r.Names {
			runtime.ReadMemStats(&before)
			out := all[name].Tick(now, samples, 255)
			runtime.ReadMemStats(&after)
			if tick >= ticks {
				others += int(after.Mallocs-before.Mallocs) - len(out.Sends) - len(out.Advice)
			}
			for _, s := range out.Sends {
				all[s.To].Deliver(now, s.Data)
			}
		}
	}
	if each := float64(others) / ticks / 3; each > services/10 {
		t.Errorf("%.1f further allocations in a tick with %d services", each, services)
	}
}
