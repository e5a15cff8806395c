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

// maxRetention is how long a closed member may stay in memory. memberlist's suspicion timers, which
// last up to 30 s, refer to it until they fire.
const maxRetention = time.Minute

// closedMember records a closed member and when it was closed.
type closedMember struct {
	cluster weak.Pointer[gossip.Cluster]
	at      time.Time
}

// trackClosed records a closed member, which must be garbage-collected. c is nil if Join failed.
func (f *fleet) trackClosed(c *gossip.Cluster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = append(f.closed, closedMember{weak.Make(c), time.Now()})
}

// awaitCollected waits until all closed members have been collected, because they would outweigh
// the memory trend. Short runs compute no trend and do not wait.
func (f *fleet) awaitCollected(ctx context.Context) error {
	for f.duration >= trendFrom {
		runtime.GC()
		if f.retained() == 0 {
			break
		}
		if err := testbed.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

const trendFrom = 3 * time.Minute

// retained counts the closed members that are still in memory, and reports those that are overdue.
// Call it right after a garbage collection.
func (f *fleet) retained() int {
	f.mu.Lock()
	late := 0
	f.closed = slices.DeleteFunc(f.closed, func(c closedMember) bool {
		gone, due := c.cluster.Value() == nil, time.Since(c.at) > maxRetention
		if due && !gone {
			late++
		}
		return due || gone
	})
	left := len(f.closed)
	f.mu.Unlock()
	if late > 0 {
		f.violate("%d members are still in memory %v after they were closed", late, maxRetention)
	}
	return left
}

// checkpoint is the memory use while no call is in flight.
type checkpoint struct {
	At         float64 `json:"at_s"`
	HeapMB     float64 `json:"heap_mb"` // of the fleet
	Goroutines int     `json:"goroutines"`
}

func (f *fleet) checkpoint() checkpoint {
	f.gate.close()
	defer f.gate.open()
	for _, m := range f.running() {
		m.clients["web"].CloseIdleConnections()
	}
	c := checkpoint{At: time.Since(f.began).Seconds(), HeapMB: math.Inf(1), Goroutines: math.MaxInt}
	for range 10 {
		time.Sleep(50 * time.Millisecond) // Let the peers of closed connections finish too.
		c.HeapMB = min(c.HeapMB, (live()-f.unused)/1e6)
		c.Goroutines = min(c.Goroutines, runtime.NumGoroutine())
	}
	_ = f.retained()
	return c
}

// live returns the live heap after a garbage collection. Use the minimum of several readings:
// gossip continues, and each packet in transit holds a 64 kB buffer of memberlist.
func live() float64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64())
}

// maxGoroutines returns about twice the peak number of goroutines: 100 per member, and 5 per
// in-flight call if all calls run until their deadline.
func (s *settings) maxGoroutines() int {
	calls := float64(len(services)) * s.rate * callTimeout.Seconds()
	return min(s.members*int(100+5*calls), 50_000)
}

// baselineHeap returns the live heap before the run. The runtime keeps about 500 bytes of each
// finished goroutine for reuse and never frees them. Running the peak number of goroutines first
// prevents that from looking like growth.
func baselineHeap(goroutines int) float64 {
	var all sync.WaitGroup
	begin := make(chan struct{})
	for range goroutines {
		all.Go(func() { <-begin })
	}
	close(begin)
	all.Wait()
	return live()
}
