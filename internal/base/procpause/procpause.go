// Package procpause detects pauses of this process, such as a live migration, a suspended machine
// or CPU starvation. After a pause, responses appear slow and timeouts fire all at once, which says
// nothing about the endpoints that were called.
package procpause

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

const (
	checkInterval  = 100 * time.Millisecond // how often the clock is checked while calls are made
	timerSlack     = 50 * time.Millisecond  // how much longer the timer waits for a call to do that
	pauseThreshold = 100 * time.Millisecond // time beyond checkInterval that is a pause; load causes a few ms
	idleTimeout    = 10 * time.Second       // time without calls after which the checks stop
	alertPeriod    = 2 * time.Second        // time after a slow attempt in which only the timer checks
	maxPauses      = 4                      // number of pauses that are remembered
)

// A detector finds the pauses of a process by a watchdog timer that fires late. Waking a process is
// expensive, so calls keep postponing the timer. After a slow attempt they let it fire, because only
// then can it measure the run queue. The detector finds no pause in a test's virtual time.
type detector struct {
	called     atomic.Int64 // when a call last began, to within checkInterval
	alertUntil atomic.Int64
	due        atomic.Int64 // when the timer fires; 0 if it is not running
	checked    atomic.Int64 // when the last check ran
	woke       atomic.Int64 // when the last pause ended

	mu     sync.Mutex // held while due, checked, woke and the fields below change
	timer  *time.Timer
	pauses [maxPauses]pause // newest first

	runQueue runQueue
}

type pause struct{ from, to time.Duration }

var process detector

// RecordCall records that a call begins. Pauses are detected for ten seconds from then on.
func RecordCall(now time.Duration) {
	if now-time.Duration(process.called.Load()) >= checkInterval/2 {
		process.recordCall(now)
	}
}

// RecordExcess records by how much an attempt has exceeded its usual latency.
func RecordExcess(now, excess time.Duration) {
	if now >= clock.MinRealTime && excess >= MinRunQueueDelay {
		process.alertUntil.Store(int64(now + alertPeriod))
	}
}

func (c *detector) alert(now time.Duration) bool { return int64(now) < c.alertUntil.Load() }

func (c *detector) recordCall(now time.Duration) {
	if now < clock.MinRealTime {
		return
	}
	c.called.Store(int64(now))
	if !c.mu.TryLock() {
		return // A healthy call waits for no other service.
	}
	defer c.mu.Unlock()
	if c.due.Load() == 0 {
		c.runQueue.reset()
	} else if c.alert(now) {
		return
	}
	c.check(now)
}

// fire is the function of the timer.
func (c *detector) fire() {
	c.mu.Lock()
	due := time.Duration(c.due.Load())
	c.check(clock.Now())
	c.mu.Unlock()
	if due == 0 {
		return // A call has reset the timer just as it fired for the last time.
	}
	c.runQueue.measure(due)
	RecordExcess(clock.Now(), time.Duration(c.runQueue.delay.Load())) // Only further samples can end a shortage.
}

// check looks for a pause, and sets the timer. The caller holds mu.
func (c *detector) check(now time.Duration) {
	if due := time.Duration(c.due.Load()); due != 0 {
		RecordDelay(now, now-due)
	}
	switch next := c.observe(now); {
	case next == 0:
	case c.timer == nil:
		c.timer = time.AfterFunc(next-now, c.fire)
	default:
		c.timer.Reset(next - now)
	}
}

// observe records a pause if the check is late. It returns when the timer is due next, or 0.
func (c *detector) observe(now time.Duration) (next time.Duration) {
	if c.overdue(now) {
		copy(c.pauses[1:], c.pauses[:])
		c.pauses[0] = pause{c.nextCheck(), now}
		c.woke.Store(int64(now))
	}
	switch {
	case now-time.Duration(c.called.Load()) > idleTimeout:
	case c.alert(now):
		next = now + checkInterval
	default:
		next = now + checkInterval + timerSlack
	}
	c.checked.Store(int64(now))
	c.due.Store(int64(next))
	return next
}

// overdue reports whether the process has just resumed from a pause that no check has recorded yet.
func (c *detector) overdue(now time.Duration) bool {
	return c.due.Load() != 0 && now-c.nextCheck() > pauseThreshold
}

// nextCheck returns when a check is expected. The timer's slack must not add to the shortest pause that
// is detected.
func (c *detector) nextCheck() time.Duration { return time.Duration(c.checked.Load()) + checkInterval }

// LastEnd returns when the last pause ended, or 0 if there was none. It returns now if a pause is
// just ending.
func LastEnd(now time.Duration) time.Duration {
	if now < clock.MinRealTime {
		return 0
	}
	return process.lastEnd(now)
}

func (c *detector) lastEnd(now time.Duration) time.Duration {
	if c.overdue(now) {
		return now
	}
	return time.Duration(c.woke.Load())
}

// PausedWithin returns for how much of the most recent period of the given length the process was
// paused.
func PausedWithin(period time.Duration) time.Duration {
	if period <= pauseThreshold {
		return 0
	}
	now := clock.Now()
	if now < clock.MinRealTime || process.lastEnd(now) <= now-period {
		return 0
	}
	return process.pausedWithin(now, period)
}

func (c *detector) pausedWithin(now, period time.Duration) (paused time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := now - period
	if c.overdue(now) {
		paused = now - max(c.nextCheck(), start)
	}
	for _, p := range c.pauses {
		paused += max(min(p.to, now)-max(p.from, start), 0)
	}
	return paused
}
