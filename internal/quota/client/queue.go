package client

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
)

// waitQueue is a queue of waiting calls. It is FIFO, except for Request.Resumes.
type waitQueue struct {
	calls            []queuedCall
	provisional      []WaitID // calls that wait for news; some may have left the queue
	cost             float64  // the total cost of the queued calls
	last, lastPasser WaitID   // the latest call, and the latest to pass another; later ones are in order
	typicalCost      float64  // moving average of the cost of a call
}

type queuedCall struct {
	id                 WaitID
	cost               float64
	deadline           time.Duration // when it stops waiting
	optional, reported bool          // as in its Request
}

func (l *waitQueue) len() int { return len(l.calls) }

func (l *waitQueue) recordCost(cost float64) {
	if l.typicalCost == 0 {
		l.typicalCost = cost
	}
	l.typicalCost += (cost - l.typicalCost) / 16
}

func (l *waitQueue) join(now time.Duration, r *Request) WaitID {
	l.last++
	c := queuedCall{l.last, r.Cost, now + min(r.MaxWait, quota.Forever), r.Optional, r.Reported}
	at := len(l.calls)
	for r.Resumes && at > 0 && l.calls[at-1].deadline > c.deadline {
		at--
		l.lastPasser = c.id
	}
	l.calls = slices.Insert(l.calls, at, c)
	l.cost += r.Cost
	return l.last
}

func (l *waitQueue) find(id WaitID) (at int, found bool) {
	if id > l.lastPasser {
		return slices.BinarySearchFunc(l.calls, id, func(c queuedCall, id WaitID) int { return int(c.id) - int(id) })
	}
	at = slices.IndexFunc(l.calls, func(c queuedCall) bool { return c.id == id })
	return at, at >= 0
}

func (l *waitQueue) drop(at int) {
	l.cost -= l.calls[at].cost
	if at == 0 {
		l.calls = l.calls[1:]
	} else {
		l.calls = slices.Delete(l.calls, at, at+1)
	}
	if len(l.calls) == 0 {
		l.calls, l.cost = nil, 0 // discards accumulated rounding errors
		l.provisional = nil
	}
}
