package procpause

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// A Go server that is short of CPU has no queue in front of its handlers. Its requests wait in the
// scheduler's run queue, largely within their outgoing calls. This file measures that wait.

const (
	// runQueueSamples is the number of checks whose median counts, so that a single pause does not.
	runQueueSamples = 5

	// MinRunQueueDelay is the delay from which the process is short of CPU. The scheduler lets one
	// goroutine run for up to 20 ms.
	MinRunQueueDelay = 25 * time.Millisecond

	// handoffs is how often a request waits in the run queue: for the goroutines that write it, poll the
	// network, read the response, and have made the call.
	handoffs = 4

	// largePartDivisor gives the part of a call's time from which the run queue explains its timeout. It is
	// less than half, because the wait varies, and the process's own work on a request takes longer too.
	largePartDivisor = 3
)

// runQueue estimates how long a goroutine that is ready waits for a processor.
type runQueue struct {
	delay atomic.Int64 // 0 if it is below MinRunQueueDelay

	mu      sync.Mutex
	samples [runQueueSamples]time.Duration // newest first
}

// measure takes a sample in the goroutine of a timer that was due at the given time. The scheduler runs
// such a goroutine ahead of others, so it must first go to the back of the queue.
func (q *runQueue) measure(due time.Duration) {
	runtime.Gosched()
	q.add(clock.Now() - due)
}

func (q *runQueue) add(delay time.Duration) {
	if delay < MinRunQueueDelay {
		delay = 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	copy(q.samples[1:], q.samples[:])
	q.samples[0] = delay
	sorted := q.samples
	slices.Sort(sorted[:])
	q.delay.Store(int64(sorted[runQueueSamples/2]))
}

func (q *runQueue) reset() {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.samples[:])
	q.delay.Store(0)
}

// RunQueueDelay returns how long goroutines wait for a processor, or 0 unless the process is short of CPU.
func RunQueueDelay(now time.Duration) time.Duration {
	if now < clock.MinRealTime {
		return 0
	}
	if process.due.Load() == 0 {
		return 0 // The samples are old.
	}
	return time.Duration(process.runQueue.delay.Load())
}

// OwnLatency returns how much of a request's latency the run queue of this process explains.
func OwnLatency(now time.Duration) time.Duration { return LatencyOf(RunQueueDelay(now)) }

// LatencyOf returns what the given delay in the run queue adds to the latency of a request.
func LatencyOf(delay time.Duration) time.Duration { return handoffs * delay }

// Explains reports whether the given delay in the run queue takes a large part of the time that a call had.
func Explains(delay, had time.Duration) bool {
	return delay > 0 && IsLargePart(LatencyOf(delay), had)
}

// IsLargePart reports whether a latency is a large part of the time that a call had.
func IsLargePart(latency, had time.Duration) bool { return latency >= had/largePartDivisor }
