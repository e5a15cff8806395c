package main

import (
	"context"
	"math"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// heldFor is how long a closed member may stay in memory: memberlist's timers for members
// that it suspected, of half a minute at most, hold it until they have run off.
const heldFor = time.Minute

// farewell is a closed member, and when it was.
type farewell struct {
	cluster weak.Pointer[gossip.Cluster]
	at      time.Time
}

// letGo takes note of a closed member, which has to vanish from memory. There is none where
// joining has failed.
func (f *fleet) letGo(c *gossip.Cluster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = append(f.closed, farewell{weak.Make(c), time.Now()})
}

// vanish waits until no closed member is in memory any more: they weigh more than what the
// trend is to tell. A short run has none.
func (f *fleet) vanish(ctx context.Context) error {
	for f.last >= trendFrom {
		runtime.GC()
		if f.held() == 0 {
			break
		}
		if err := testbed.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

const trendFrom = 3 * time.Minute

// held counts the closed members that are still there, and tells of those that should not
// be. A collection has just been.
func (f *fleet) held() int {
	f.mu.Lock()
	late := 0
	f.closed = slices.DeleteFunc(f.closed, func(c farewell) bool {
		gone, due := c.cluster.Value() == nil, time.Since(c.at) > heldFor
		if due && !gone {
			late++
		}
		return due || gone
	})
	left := len(f.closed)
	f.mu.Unlock()
	if late > 0 {
		f.broken("%d members are still in memory %v after they were closed", late, heldFor)
	}
	return left
}

// checkpoint is what is in memory while no call is under way.
type checkpoint struct {
	At         float64 `json:"at_s"`
	HeapMB     float64 `json:"heap_mb"` // of the fleet
	Goroutines int     `json:"goroutines"`
}

func (f *fleet) checkpoint() checkpoint {
	f.gate.close()
	defer f.gate.open()
	for _, m := range f.living() {
		m.idle()
	}
	c := checkpoint{At: time.Since(f.began).Seconds(), HeapMB: math.Inf(1), Goroutines: math.MaxInt}
	for range 10 {
		time.Sleep(50 * time.Millisecond) // the other ends of connections have closed in the end, too
		c.HeapMB = min(c.HeapMB, (live()-f.unused)/1e6)
		c.Goroutines = min(c.Goroutines, runtime.NumGoroutine())
	}
	_ = f.held()
	return c
}

// live is what a collection has found in use. Of several the least is meant: gossip goes on,
// and each packet on its way holds the 64 kB into which memberlist has read it.
func live() float64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64())
}

// busiest is about twice as many goroutines as there are at any time: a hundred for each
// member, and five for each call under way if all take as long as they may.
func (s *settings) busiest() int {
	calls := float64(len(services)) * s.rate * callTimeout.Seconds()
	return min(s.members*int(100+5*calls), 50_000)
}

// empty returns what is in use before anything begins. For each goroutine that ends, the
// runtime keeps half a kilobyte for the next one and never gives it back. So as to see what
// grows besides, it is made to keep all it will from the beginning.
func empty(goroutines int) float64 {
	var all sync.WaitGroup
	begin := make(chan struct{})
	for range goroutines {
		all.Go(func() { <-begin })
	}
	close(begin)
	all.Wait()
	return live()
}
