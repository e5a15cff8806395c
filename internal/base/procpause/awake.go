// Package procpause knows when this process has stood still: while its machine was moved or asleep, or for want of a processor. Answers
// that came meanwhile seem late then, and timeouts fire all at once. That says nothing of those who were called.
package procpause

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

const (
	every = 100 * time.Millisecond // how often the process looks at the clock while it makes calls
	late  = 100 * time.Millisecond // how much later it does if it has stood still. A busy process is some milliseconds late
	rests = 10 * time.Second       // without a call, after which it ceases to look
	kept  = 4                      // pauses that are remembered
)

// A watcher knows the pauses of a process, by readings of clock.Now. In a test's virtual time there are none.
type watcher struct {
	called atomic.Int64 // when a call last began, to within a second
	due    atomic.Int64 // when the next look at the clock is due; 0: nobody looks
	woke   atomic.Int64 // when the last pause ended

	mu     sync.Mutex  // held while these change
	pauses [kept]pause // the last one first
}

type pause struct{ from, to time.Duration }

var process watcher

// Calling says that a call begins. Pauses are noticed for ten seconds from then on.
func Calling(now time.Duration) {
	if now-time.Duration(process.called.Load()) >= time.Second {
		process.call(now)
	}
}

func (c *watcher) call(now time.Duration) {
	if now < clock.Real {
		return
	}
	c.called.Store(int64(now))
	if c.due.Load() == 0 {
		c.look(0, now)
	}
}

// look looks at the clock when it was due at d, and sees to the next time.
func (c *watcher) look(d, now time.Duration) {
	if next := c.see(d, now); next != 0 {
		time.AfterFunc(every, func() { c.look(next, clock.Now()) })
	}
}

// see takes in what the clock says, and returns when the next look is due, or 0.
func (c *watcher) see(d, now time.Duration) (next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if int64(d) != c.due.Load() {
		return 0 // somebody else has begun to look
	}
	if c.standing(now) {
		copy(c.pauses[1:], c.pauses[:])
		c.pauses[0] = pause{d, now}
		c.woke.Store(int64(now))
	}
	if now-time.Duration(c.called.Load()) <= rests {
		next = now + every
	}
	c.due.Store(int64(next))
	return next
}

// standing reports whether the process has just woken, and has not yet looked at the clock.
func (c *watcher) standing(now time.Duration) bool {
	d := time.Duration(c.due.Load())
	return d != 0 && now-d > late
}

// Since returns when the last pause ended, or 0 if there was none. It may just be ending.
func Since(now time.Duration) time.Duration {
	if now < clock.Real {
		return 0
	}
	return process.since(now)
}

func (c *watcher) since(now time.Duration) time.Duration {
	if c.standing(now) {
		return now
	}
	return time.Duration(c.woke.Load())
}

// Lost returns how much of the last time, which was so long, the process has stood still.
func Lost(of time.Duration) time.Duration {
	if of <= late {
		return 0
	}
	now := clock.Now()
	if now < clock.Real || process.since(now) <= now-of {
		return 0
	}
	return process.lost(now, of)
}

func (c *watcher) lost(now, of time.Duration) (lost time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := now - of
	if c.standing(now) {
		lost = now - max(time.Duration(c.due.Load()), start)
	}
	for _, p := range c.pauses {
		lost += max(min(p.to, now)-max(p.from, start), 0)
	}
	return lost
}
