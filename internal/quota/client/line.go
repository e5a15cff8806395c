package client

import "slices"

// line has the calls that wait, in the order in which they came.
type line struct {
	calls []waiting
	cost  float64 // of all of them
	last  Turn
	unit  float64 // what calls cost, smoothed
}

type waiting struct {
	turn Turn
	cost float64
}

func (l *line) len() int { return len(l.calls) }

func (l *line) learn(cost float64) {
	if l.unit == 0 {
		l.unit = cost
	}
	l.unit += (cost - l.unit) / 16
}

func (l *line) join(cost float64) Turn {
	l.last++
	l.calls = append(l.calls, waiting{l.last, cost})
	l.cost += cost
	return l.last
}

func (l *line) find(turn Turn) (at int, found bool) {
	return slices.BinarySearchFunc(l.calls, turn, func(w waiting, turn Turn) int { return int(w.turn) - int(turn) })
}

func (l *line) drop(at int) {
	l.cost -= l.calls[at].cost
	if at == 0 {
		l.calls = l.calls[1:]
	} else {
		l.calls = slices.Delete(l.calls, at, at+1)
	}
	if len(l.calls) == 0 {
		l.calls, l.cost = nil, 0 // no rounding errors are left
	}
}
