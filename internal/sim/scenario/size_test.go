package scenario

import (
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// TestThousands runs S1 with 1,000 members, each with a complete node that encodes, decodes and
// decides. It logs the cost, and checks the result with the defaults and with an AttemptTimeout.
// MEMBERS sets the number of members; 10,000 take some minutes.
func TestThousands(t *testing.T) {
	if brief() {
		t.Skip("takes seconds")
	}
	n := members(t, 1000)
	t.Parallel()
	t.Run("defaults", func(t *testing.T) { testThousands(t, n, sim.Options{Wait: true, Untimed: true}, .88) })
	t.Run("timeout", func(t *testing.T) { testThousands(t, n, sim.Options{}, .68) })
}

func testThousands(t *testing.T, n int, o sim.Options, minGoodput float64) {
	stop, peak := watchHeap()
	began := time.Now()
	r := longStall.Run(Params{N: n, Seed: 1, Strategy: sim.Murmuration(o)})
	took := time.Since(began)
	close(stop)
	t.Logf("%d events, %.0f virtual seconds, in %v (%.2f million events a second), %d MB of heap at most, with whatever ran beside it",
		r.Events, r.VirtualSec, took.Round(100*time.Millisecond), float64(r.Events)/1e6/took.Seconds(), <-peak>>20)
	t.Logf("goodput %.3f, recovered in %s, peak %.2f, %d attempts while down, 99 %% of the members act after %s, %.0f and %.0f bytes a second and member direct and by gossip",
		r.Goodput, seconds(r.Recovery), r.Peak, r.AttemptsDown, seconds(r.Acted), r.Sent, r.Gossiped)
	if r.Goodput < minGoodput || r.Recovery == nil || *r.Recovery > 21 || r.Before > 0 || r.Trips < n || r.StillRestricted > 0 {
		t.Errorf("out of bounds: %+v", r)
	}
}

// watchHeap samples the size of the heap until the returned function is called, which returns the
// largest size.
func watchHeap() (stop chan struct{}, peak chan uint64) {
	stop, peak = make(chan struct{}), make(chan uint64, 1)
	go func() {
		var most uint64
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			most = max(most, m.HeapInuse)
			select {
			case <-tick.C:
			case <-stop:
				peak <- most
				return
			}
		}
	}()
	return stop, peak
}
