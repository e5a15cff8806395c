package monitor

import (
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	minLoggedDelay     = 100 * time.Millisecond // the scheduling delay that is worth a warning
	cpuWarningInterval = time.Minute
)

// cpuWarnedAt is when any Watcher has last warned. A process may have one for each of its groups.
var cpuWarnedAt atomic.Int64

// logCPUShortage warns if the goroutines of this process wait for a processor for the given time.
func (w *Watcher) logCPUShortage(now, delay time.Duration, warnedAt *atomic.Int64) {
	if delay < minLoggedDelay || w.Log == nil {
		return
	}
	last := warnedAt.Load()
	if last != 0 && now-time.Duration(last) < cpuWarningInterval {
		return
	}
	if warnedAt.CompareAndSwap(last, int64(now)) {
		w.log(slog.LevelWarn, "this process is short of CPU, which slows its calls to all services", slog.Duration("scheduling_delay", roundRoughly(delay)))
	}
}
