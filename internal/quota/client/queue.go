package client

import "slices"

// waitQueue is a FIFO queue of waiting calls.
type waitQueue struct {
	calls       []queuedCall
	provisional []provisionalCall // some of them may have left the queue
	cost        float64           // the total cost of the queued calls
	last        WaitID
	typicalCost float64 // moving average of the cost of a call
}

type queuedCall struct {
	id                 WaitID
	cost               float64
	optional, reported bool // as in its Request
}

func (l *waitQueue) len() int { return len(l.calls) }

func (l *waitQueue) recordCost(cost float64) {
	if l.typicalCost == 0 {
		l.typicalCost = cost
	}
	l.typicalCost += (cost - l.typicalCost) / 16
}

func (l *waitQueue) join(r *Request) WaitID {
	l.last++
	l.calls = append(l.calls, queuedCall{l.last, r.Cost, r.Optional, r.Reported})
	l.cost += r.Cost
	return l.last
}

func (l *waitQueue) find(id WaitID) (at int, found bool) {
	return slices.BinarySearchFunc(l.calls, id, func(w queuedCall, id WaitID) int { return int(w.id) - int(id) })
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
