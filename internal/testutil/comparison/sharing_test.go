package comparison

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const timeSlice = 5 * time.Millisecond

// shareProcessors models processor sharing by round robin. If the caller leaves, the work stops, and
// what was done so far is wasted.
func shareProcessors(ctx context.Context, processors chan struct{}, work time.Duration) error {
	for ; work > 0 && ctx.Err() == nil; work -= timeSlice {
		select {
		case processors <- struct{}{}:
			time.Sleep(min(work, timeSlice))
			<-processors
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// shortOfCPU lowers the capacity of a server that shares its processor to 80 % of the calls.
func shortOfCPU(attemptTimeout time.Duration) func(*world) {
	return func(w *world) {
		w.fault = halfSpeed
		w.lasts = 20 * time.Second
		w.discipline = shares
		w.shape = "uniform"
		w.throughput = []float64{1.6 * w.rate}
		w.timeout = attemptTimeout
	}
}

func TestProcessorSharingModel(t *testing.T) {
	for requests, want := range map[int]time.Duration{1: time.Second, 2: time.Second, 6: 3 * time.Second} {
		virtualtime.Test(t, func(t *testing.T) {
			processors, began := make(chan struct{}, 2), time.Now()
			var all sync.WaitGroup
			for range requests {
				all.Go(func() {
					err := shareProcessors(t.Context(), processors, time.Second)
					if took := time.Since(began); err != nil || (took-want).Abs() > want/10 {
						t.Errorf("one of %d requests: %v after %v, want about %v", requests, err, took, want)
					}
				})
			}
			all.Wait()
		})
	}
}
