package comparison

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// TestServerModel checks the servers of TestFleets with a client that never retries.
func TestServerModel(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, tc := range []struct {
		fault      fault
		discipline discipline
		served     float64 // calls a second during the fault
	}{
		{none, works, 80},
		{stall, skips, 0},
		{halfSpeed, sheds, 50},
		{surge, sheds, 100},
		{surge, shedsAtCost, 83}, // 83 + rejectionCost × (150 − 83) = 100
		{surge, works, 10},       // after two seconds the queue is longer than the deadline
		{flap, works, 40},
		{blips, works, 63},
		{delayed, works, 80},
		{dropped, works, 56},
	} {
		w := world{
			topology: single, entry: viaDo, traffic: steady, rate: 80, deadline: time.Second,
			throughput: []float64{100}, median: 50 * time.Millisecond, discipline: tc.discipline,
			fault: tc.fault, before: 2 * time.Second, lasts: 30 * time.Second, after: 5 * time.Second,
		}
		r := run(t, w, func(t *testing.T, w world) []client {
			send := protocols[w.entry].plain(t, startServers(t, w))
			return []client{func(ctx context.Context, op operation) error { return send(ctx, w.hosts()[0], op) }}
		})
		if served := float64(r.servedInFault) / w.lasts.Seconds(); math.Abs(served-tc.served) > 5 {
			t.Errorf("%s at a server that %s: %.0f calls a second succeed, want about %v", tc.fault, tc.discipline, served, tc.served)
		}
	}
}
