package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// TestRebalancingPrecedesThrottling checks that high latency throttles nothing while siblings take
// a large share of the calls, but that an unresponsive endpoint is still throttled.
func TestRebalancingPrecedesThrottling(t *testing.T) {
	late, none := load{ok: 10, dimmed: 30, latency: 800 * time.Millisecond}, load{slow: 40}
	for _, tc := range []struct {
		relief float64
		load   load
		dims   bool
	}{{.1, late, true}, {.5, late, false}, {.5, none, true}} {
		b := newBench(t, 4)
		b.ticks(40, well)
		b.relief = model.ShareOf(tc.relief)
		b.ticks(1, load{ok: 40, latency: 300 * time.Millisecond}) // a queue builds up
		if b.ticks(8, tc.load); (b.d.Phi < model.AdmitAll) != tc.dims {
			t.Errorf("%+v: phi is %.2f", tc, b.d.Phi.Float())
		}
	}
}
