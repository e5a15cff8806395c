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
	lineMost  = 10_000                 // calls in line
	lineTries = 250 * time.Millisecond // after which one of them tries again whatever happens, since there may be no other call
	lineWakes = 2                      // calls that try again for each answer, so that their number doubles while there is room
)

// line has the calls of a group that wait for room. The newest is the first to go, since its caller is the most likely to wait for
// the answer, too. The zero line is ready to use, and safe for concurrent use. In a nil line no call waits.
type line struct {
	length atomic.Int32 // of calls

	mu    sync.Mutex
	calls list.List   // of chan struct{}, the newest in front
	timer *time.Timer // nil while it does not run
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

func (l *line) tick() {
	l.wake(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls.Len() == 0 {
		l.timer = nil
	} else {
		l.timer.Reset(lineTries)
	}
}

// wake lets so many calls try again.
func (l *line) wake(n int) {
	if l.waiting() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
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

// waiting returns how many calls are in line.
func (l *line) waiting() int {
	if l == nil {
		return 0
	}
	return int(l.length.Load())
}
