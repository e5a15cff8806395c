//go:build unix

package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// BenchmarkWaiting measures what each call costs in an outage, without sockets. If the queue scales
// linearly, no metric grows with the number of calls.
func BenchmarkWaiting(b *testing.B) {
	// The collector would run only for the larger heap, and hide how the queue itself scales.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, end := range []string{"released", "canceled"} {
		for _, calls := range []int{1000, 10000} {
			b.Run(fmt.Sprintf("%s/%d", end, calls), func(b *testing.B) {
				totals := map[string]float64{"ns/op": 0} // Zero hides the wall time.
				for b.Loop() {
					measureWaiting(b, calls, end == "canceled", totals)
				}
				for unit, total := range totals {
					b.ReportMetric(total/float64(b.N*calls), unit)
				}
			})
		}
	}
}

// measureWaiting has calls join the queue, wait for a second and leave. It adds their costs to totals.
func measureWaiting(b *testing.B, calls int, canceled bool, totals map[string]float64) {
	g, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "only"}},
		Retry:     retry.Policy{AttemptTimeout: time.Second},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		b.Fatal(err)
	}
	defer g.Close()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var up atomic.Bool
	var failed atomic.Int64
	attempt := func(context.Context, failover.Endpoint) error {
		if up.Load() {
			return nil
		}
		return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}

	var all sync.WaitGroup
	idle := liveBytes()
	totals["join-µs/call"] += cpuMicroseconds(b, func() {
		for range calls {
			all.Go(func() {
				if g.Do(ctx, attempt) != nil {
					failed.Add(1)
				}
			})
		}
		for g.Explain().Waiting < calls && failed.Load() == 0 {
			time.Sleep(10 * time.Millisecond)
		}
	})
	totals["wait-µs/call"] += cpuMicroseconds(b, func() { time.Sleep(time.Second) })
	totals["B/call"] += liveBytes() - idle
	totals["leave-µs/call"] += cpuMicroseconds(b, func() {
		if up.Store(!canceled); canceled {
			cancel()
		}
		all.Wait()
	})
	if n := failed.Load(); n > 0 && !canceled {
		b.Fatalf("%d of %d calls failed", n, calls)
	}
}

// liveBytes returns the size of the live heap and the stacks.
func liveBytes() float64 {
	debug.FreeOSMemory() // so that every round pays for its page faults
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}

// cpuMicroseconds returns the CPU time that the process uses while f runs.
func cpuMicroseconds(b *testing.B, f func()) float64 {
	used := func() int64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return u.Utime.Nano() + u.Stime.Nano()
	}
	start := used()
	f()
	return float64(used()-start) / 1e3
}
