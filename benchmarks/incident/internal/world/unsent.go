package world

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Unsent is an attempt that a client did not make.
type Unsent struct {
	At     time.Duration
	Server int // index of its destination
}

// Servable returns how many of the unsent attempts would have succeeded within the timeout, using
// only the idle time of their servers. Those attempts would not have delayed any other request.
func Servable(servers []*Server, all []Unsent, timeout time.Duration) (n int) {
	slices.SortFunc(all, func(a, b Unsent) int { return cmp.Compare(a.At, b.At) })
	idle := make([]*idleTime, len(servers))
	for i, s := range servers {
		idle[i] = &idleTime{s: s, busy: s.Busy()}
	}
	for _, x := range all {
		if idle[x.Server].serves(x.At, timeout) {
			n++
		}
	}
	return n
}

// idleTime allocates the idle time of a server to unsent attempts.
type idleTime struct {
	s    *Server
	at   time.Duration  // idle time before this has been allocated
	busy []testbed.Span // the remaining busy periods
}

func (i *idleTime) serves(made, timeout time.Duration) bool {
	p := i.s.plan
	if state := p.At(i.s.index, made-p.Onset); state.Down() || state.Fails+state.Loses > 0 && i.s.Rand.Float64() < state.Fails+state.Loses {
		return false
	}
	t := max(i.at, made)
	for len(i.busy) > 0 && i.busy[0].To <= t {
		i.busy = i.busy[1:]
	}
	busy := i.busy
	for left := float64(time.Second) / p.CapacityOf(i.s.index); left > 0; t += testbed.IntegrationStep {
		for len(busy) > 0 && busy[0].From < t+testbed.IntegrationStep {
			t, busy = max(t, busy[0].To), busy[1:]
		}
		if t-made >= timeout {
			return false
		}
		left -= p.At(i.s.index, t-p.Onset).Share * float64(testbed.IntegrationStep)
	}
	i.at, i.busy = t, busy
	return true
}
