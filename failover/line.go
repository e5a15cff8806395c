package failover

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

const (
	lineFor   = 30 * time.Second       // how long a call stays in line at most: most failovers of a database take less
	lineMost  = 10_000                 // calls in line
	lineTries = 250 * time.Millisecond // after which one of them tries again whatever happens, since there may be no other call
	lineWakes = 2                      // calls that try again for each answer, so that their number doubles while there is room
	lineFails = 3                      // failures in a row from which no call waits
)

// line has the calls of a group that wait for room, and knows how the last attempts have ended. The newest call is the first to go,
// since its caller is the most likely to wait for the answer, too. The zero line is ready to use, and safe for concurrent use.
type line struct {
	lost   atomic.Bool  // the last attempt has reached nobody
	failed atomic.Int32 // attempts in a row that have failed while their callers were still waiting, up to lineFails
	length atomic.Int32 // of calls

	mu    sync.Mutex
	calls list.List   // of chan struct{}, the newest in front
	timer *time.Timer // nil while it does not run
}

// failure takes in an attempt that has failed with err. ctx is the context of its caller.
func (l *line) failure(ctx context.Context, err error) {
	set(&l.lost, attempts.Unreached(err))
	if ctx.Err() != nil {
		l.failed.Store(0)
	} else if !l.fails() {
		l.failed.Add(1)
	}
}

// fails reports whether attempts end by themselves, be it by a timeout of which nothing is known here. Then a call would not wait for
// long without this library either.
func (l *line) fails() bool { return l.failed.Load() >= lineFails }

// answer takes in an attempt that has succeeded.
func (l *line) answer() {
	set(&l.lost, false)
	if l.failed.Load() != 0 {
		l.failed.Store(0)
	}
	if l.length.Load() > 0 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.wake(lineWakes)
	}
}

// set writes seldom, since all calls read.
func set(b *atomic.Bool, to bool) {
	if b.Load() != to {
		b.Store(to)
	}
}

// wait waits until it is the call's turn to try again. It returns false if the line is full, if the call ends first, or after most.
func (l *line) wait(ctx context.Context, most time.Duration) bool {
	turn := make(chan struct{})
	place := l.join(turn)
	if place == nil {
		return false
	}
	over := time.NewTimer(most)
	defer over.Stop()
	select {
	case <-turn:
		return true
	case <-over.C:
	case <-ctx.Done():
	case <-attempts.Of(ctx).End():
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(place)
	return false
}

func (l *line) join(turn chan struct{}) *list.Element {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls.Len() >= lineMost {
		return nil
	}
	if l.timer == nil {
		l.timer = time.AfterFunc(lineTries, l.tick)
	}
	l.length.Add(1)
	return l.calls.PushFront(turn)
}

// tick lets a call try again. If attempts have begun to fail all do, and end unless they find room.
func (l *line) tick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wake(1); l.fails() {
		l.wake(lineMost)
	}
	if l.calls.Len() == 0 {
		l.timer = nil
	} else {
		l.timer.Reset(lineTries)
	}
}

// dismiss lets all calls go. On a nil line it does nothing.
func (l *line) dismiss() {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.wake(lineMost)
	}
}

func (l *line) wake(n int) {
	for ; n > 0 && l.calls.Len() > 0; n-- {
		close(l.remove(l.calls.Front()))
	}
}

// remove takes a call out of the line, unless it has left already.
func (l *line) remove(place *list.Element) chan struct{} {
	turn, _ := l.calls.Remove(place).(chan struct{})
	l.length.Store(int32(l.calls.Len()))
	return turn
}

// waiting returns how many calls are in line. On a nil line it returns 0.
func (l *line) waiting() int {
	if l == nil {
		return 0
	}
	return int(l.length.Load())
}
