package main

import (
	"context"
	"encoding/json"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// maxIdleConns is high enough that a client keeps all the connections that its backlog has opened.
const maxIdleConns = 1 << 16

// Latency is normal in a window if at most maxSlowShare of the calls that end in it have failed or
// have taken longer than slowLatency.
const (
	latencyWindow = 250 * time.Millisecond
	slowLatency   = 10 * serviceTime
	maxSlowShare  = 0.05
)

// A clientReport is what the client's process has measured.
type clientReport struct {
	Calls, Failed int
	LastError     string
	NormalAt      time.Duration // the end of the last window in which latency was not normal
	MaxLag        time.Duration // longest delay between a call's arrival and its start
	PeakBytes     uint64
}

// generateLoad is the client's process. It prints a clientReport.
func generateLoad(ctx context.Context, j job, out *json.Encoder) error {
	s, c := j.Scenario, loadClients[*j.Client]
	t := target{url: "http://" + j.Addr, base: testbed.NewTransport(maxIdleConns)}
	if c.tuned {
		t.limit = s.workers()
	}
	get, err := c.open(t)
	if err != nil {
		return err
	}

	times := testbed.Arrivals(s.Seed, 0, s.Rate, s.length())
	var mu sync.Mutex
	report, windows := clientReport{Calls: len(times)}, latencyWindows{}
	stopWatching := watchMemory(ctx)
	testbed.Drive(ctx, j.Start, times, func(i int) {
		arrival := j.Start.Add(times[i])
		ctx, cancel := context.WithDeadline(ctx, arrival.Add(trial.Deadline))
		defer cancel()
		lag := time.Since(arrival)
		err := get(ctx)
		latency := time.Since(arrival)

		mu.Lock()
		defer mu.Unlock()
		windows.record(times[i]+latency, err != nil || latency > slowLatency)
		if report.MaxLag = max(report.MaxLag, lag); err != nil {
			report.Failed++
			report.LastError = err.Error()
		}
	})
	report.PeakBytes, report.NormalAt = stopWatching(), windows.normalAt()
	if err := ctx.Err(); err != nil {
		return err
	}
	return out.Encode(report)
}

// latencyWindows counts calls by the beginning of the window in which they have ended.
type latencyWindows map[time.Duration]struct{ calls, slow float64 }

func (ws latencyWindows) record(end time.Duration, slow bool) {
	begin := end.Truncate(latencyWindow)
	w := ws[begin]
	if w.calls++; slow {
		w.slow++
	}
	ws[begin] = w
}

func (ws latencyWindows) normalAt() (at time.Duration) {
	for begin, w := range ws {
		if w.slow > maxSlowShare*w.calls {
			at = max(at, begin+latencyWindow)
		}
	}
	return at
}

// watchMemory samples the memory that the runtime holds, as GOMEMLIMIT counts it, until stop is
// called.
func watchMemory(ctx context.Context) (stop func() (peakBytes uint64)) {
	ctx, cancel := context.WithCancel(ctx)
	var highest uint64
	done := testbed.Go(func() {
		samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		for more := true; more; more = testbed.Sleep(ctx, sampleInterval) == nil {
			metrics.Read(samples)
			highest = max(highest, samples[0].Value.Uint64()-samples[1].Value.Uint64())
		}
	})
	return func() uint64 {
		cancel()
		<-done
		return highest
	}
}
