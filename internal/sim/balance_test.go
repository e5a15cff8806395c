package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// twoPods returns a standalone process that makes 200 calls per second to two pods with a mean
// latency of 5 ms.
func twoPods(seed uint64) (w *sim.World, pods []*sim.Server) {
	pod := sim.ServerConfig{Capacity: podWorkers * 200, Workers: podWorkers, Work: sim.Exponential}
	w = sim.New(sim.Config{
		Seed: seed, Members: 1, RTT: 100 * time.Microsecond, Strategy: sim.Murmuration(sim.Options{Standalone: true}),
		Services: []sim.ServiceConfig{{Load: 200, Even: true, Servers: slices.Repeat([]sim.ServerConfig{pod}, 2)}},
	})
	return w, w.Service(0).Servers
}

const podWorkers = 20

// TestEqualPodsShareCalls checks that two equally fast pods share the calls of a process soon after
// both have become fast, and from then on.
func TestEqualPodsShareCalls(t *testing.T) {
	for seed := range uint64(5) {
		w, pods := twoPods(seed)
		w.Run(5 * time.Second)
		for _, pod := range pods {
			pod.SetCapacity(w, podWorkers*5000)
		}
		w.Run(25 * time.Second)
		for s := 7; s < 30; s++ {
			a, b := pods[0].Arrived(s, s+1), pods[1].Arrived(s, s+1)
			if 3*min(a, b) < a+b {
				t.Errorf("seed %d: %d s after both have become quick, one gets %d calls in a second and the other %d", seed, s-5, a, b)
			}
		}
	}
}

// TestSlowPodGetsFewCalls checks that a process only rarely probes a slow pod.
func TestSlowPodGetsFewCalls(t *testing.T) {
	for _, times := range []float64{10, 100} {
		w, pods := twoPods(1)
		pods[0].SetCapacity(w, podWorkers*200/times)
		w.Run(30 * time.Second)
		if slow, quick := pods[0].Arrived(5, 30), pods[1].Arrived(5, 30); 25*slow > quick {
			t.Errorf("a pod that takes %v times as long gets %d calls, the other %d", times, slow, quick)
		}
	}
}
