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
	checkInterval  = 100 * time.Millisecond // how often a timer checks the clock while calls are made
	pauseThreshold = 100 * time.Millisecond // timer delay that is a pause; load causes a few ms
	idleTimeout    = 10 * time.Second       // time without calls after which the checks stop
	maxPauses      = 4                      // number of pauses that are remembered
)

// A detector finds the pauses of a process by a periodic timer that fires late. It finds none in a
// test's virtual time.
type detector struct {
	called atomic.Int64 // when a call last began, to within a second
	due    atomic.Int64 // when the next check is due; 0 if no timer is running
	woke   atomic.Int64 // when the last pause ended

	mu     sync.Mutex       // held while due, woke and pauses change
	pauses [maxPauses]pause // newest first

	runQueue runQueue
}

type pause struct{ from, to time.Duration }

var process detector

// RecordCall records that a call begins. Pauses are detected for ten seconds from then on.
func RecordCall(now time.Duration) {
	if now-time.Duration(process.called.Load()) >= time.Second {
		process.recordCall(now)
	}
}

func (c *detector) recordCall(now time.Duration) {
	if now < clock.MinRealTime {
		return
	}
	c.called.Store(int64(now))
	if c.due.Load() == 0 {
		c.runQueue.reset()
		c.check(0, now)
	}
}

// check runs the check that was due at d, and schedules the next one.
func (c *detector) check(d, now time.Duration) {
	if next := c.observe(d, now); next != 0 {
		time.AfterFunc(checkInterval, func() {
			c.check(next, clock.Now())
			c.runQueue.measure(next)
		})
	}
}

// observe records a pause if the check that was due at d is late. It returns when the next check is
// due, or 0.
func (c *detector) observe(d, now time.Duration) (next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if int64(d) != c.due.Load() {
		return 0 // another goroutine has started the timer
	}
	if c.overdue(now) {
		copy(c.pauses[1:], c.pauses[:])
		c.pauses[0] = pause{d, now}
		c.woke.Store(int64(now))
	}
	if now-time.Duration(c.called.Load()) <= idleTimeout {
		next = now + checkInterval
	}
	c.due.Store(int64(next))
	return next
}

// overdue reports whether the process has just resumed from a pause that no check has recorded yet.
func (c *detector) overdue(now time.Duration) bool {
	d := time.Duration(c.due.Load())
	return d != 0 && now-d > pauseThreshold
}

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
		paused = now - max(time.Duration(c.due.Load()), start)
	}
	for _, p := range c.pauses {
		paused += max(min(p.to, now)-max(p.from, start), 0)
	}
	return paused
}
