package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// TestRelief checks that late answers hold nothing back while siblings take a good part of the calls, and that no answers do.
func TestRelief(t *testing.T) {
	late, none := load{ok: 10, dimmed: 30, latency: 800 * time.Millisecond}, load{slow: 40}
	for _, tc := range []struct {
		relief float64
		load   load
		dims   bool
	}{{.1, late, true}, {.5, late, false}, {.5, none, true}} {
		b := newBench(t, 4)
		b.ticks(40, well)
		b.relief = model.ShareOf(tc.relief)
		if b.ticks(8, tc.load); (b.d.Phi < model.PhiFull) != tc.dims {
			t.Errorf("%+v: phi is %.2f", tc, b.d.Phi.Float())
		}
	}
}
