package quotasim

import (
	"strconv"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// fleet has the members of a cluster, and the stewards of their quota. Messages between them take 2 ms.
type fleet struct {
	w        *world
	members  []*member
	stewards []*steward
	seq      uint64
	cut      bool // the network is
}

type member struct {
	f         *fleet
	i         int
	part      *client.Member
	line      map[client.Turn]*call
	looks     int
	mean, dev float64 // how long answers take
}

type steward struct {
	quota *quota.Steward
	at    int // the member that runs it
}

const found = 10 * time.Second // after a cut, each side has found out who is missing

func newFleet(w *world) limiter {
	f := &fleet{w: w}
	for i := range w.n {
		m := &member{f: f, i: i, line: map[client.Turn]*call{}, part: client.NewMember(w.now, client.Config{Limit: w.sc.Limit, Seed: w.r.Uint64()})}
		f.members = append(f.members, m)
		if w.n > 1 {
			w.every(quota.Tick, func() {
				if r, ok := m.part.Tick(w.now); ok {
					m.report(r)
				}
			})
		}
	}
	f.meet(0, w.n, 0)
	if w.cut > 0 {
		w.after(2*time.Minute, func() { f.cut = true })
		w.after(2*time.Minute+found, func() { f.meet(0, w.cut, w.n-w.cut); f.meet(w.cut, w.n, w.cut) })
		w.after(3*time.Minute, func() { f.cut = false; f.meet(0, w.n, 0) })
	}
	return f
}

// every calls f again and again, from a random time on.
func (w *world) every(d time.Duration, f func()) {
	var tick func()
	tick = func() { f(); w.after(d, tick) }
	w.after(time.Duration(w.r.Float64()*float64(d)), tick)
}

// meet tells the members from first on that they are alone with each other, and who their stewards are: the first three.
func (f *fleet) meet(first, end, missing int) {
	if f.w.n == 1 {
		return
	}
	names := []string{}
	for i := first; i < min(first+3, end); i++ {
		names = append(names, strconv.Itoa(i))
		s := f.steward(i)
		if s == nil {
			s = &steward{quota.NewSteward(f.w.now), i}
			f.stewards = append(f.stewards, s)
			f.w.every(quota.Tick, func() { s.quota.Tick(f.w.now, func(to string, a quota.Answer) { f.tell(s, to, a) }) })
		}
		s.quota.Meet(end-first, missing, func(name string) bool { return number(name) >= first && number(name) < end })
	}
	for _, m := range f.members[first:end] {
		m.part.Meet(f.w.now, end-first, missing, names)
	}
}

// number returns which member has a name.
func number(name string) int {
	i, _ := strconv.Atoi(name)
	return i
}

func (f *fleet) steward(at int) *steward {
	for _, s := range f.stewards {
		if s.at == at {
			return s
		}
	}
	return nil
}

// hears reports whether messages get from one member to another.
func (f *fleet) hears(a, b int) bool { return !f.cut || a < f.w.cut == (b < f.w.cut) }

func (f *fleet) tell(s *steward, to string, a quota.Answer) {
	i := number(to)
	if f.hears(s.at, i) {
		f.w.after(2*time.Millisecond, func() {
			f.members[i].part.Told(f.w.now, strconv.Itoa(s.at), a)
			f.members[i].serve()
		})
	}
}

func (m *member) report(r quota.Report) {
	f := m.f
	f.seq++
	seq, name := f.seq, strconv.Itoa(m.i)
	for _, s := range f.stewards {
		if !f.hears(m.i, s.at) {
			continue
		}
		f.w.after(2*time.Millisecond, func() {
			s.quota.Report(f.w.now, name, 1, seq, r)
			if r.Urgent {
				if a, ok := s.quota.Answer(f.w.now, name); ok {
					f.tell(s, name, a)
				}
				if r.Held { // as package member does it
					s.quota.Tick(f.w.now, func(to string, a quota.Answer) { f.tell(s, to, a) })
				}
			}
		})
	}
}

func (m *member) ask() {
	if m.part.Asks() {
		m.report(m.part.Urgent(m.f.w.now))
	}
}

func (f *fleet) acquire(c *call) {
	m, w := f.members[c.member], f.w
	patience := max(c.deadline-w.now-secs(m.mean+4*m.dev), 0) // as package quota keeps time for an answer
	turn, ok := m.part.Take(w.now, c.cost, patience)
	switch {
	case !ok:
	case turn == 0:
		c.grant()
	default:
		m.line[turn] = c
		w.after(patience, func() {
			if m.line[turn] == c {
				m.part.Leave(turn)
				delete(m.line, turn)
				m.serve()
			}
		})
		m.serve()
	}
	m.ask()
}

// serve lets those in line go whose turn it is, and plans to look again.
func (m *member) serve() {
	w := m.f.w
	for {
		turn, wait := m.part.Next(w.now)
		if turn == 0 {
			if wait > 0 {
				m.looks++
				look := m.looks
				w.after(wait, func() {
					if m.looks == look {
						m.serve()
						m.ask()
					}
				})
			}
			return
		}
		if c := m.line[turn]; c != nil {
			delete(m.line, turn)
			c.grant()
		}
	}
}

func (f *fleet) answered(c *call, s status, took time.Duration) {
	m, w := f.members[c.member], f.w
	if !s.refused {
		if m.mean == 0 {
			m.mean = took.Seconds()
		}
		m.dev += (max(took.Seconds()-m.mean, m.mean-took.Seconds()) - m.dev) / 8
		m.mean += (took.Seconds() - m.mean) / 8
	}
	refused := m.part.Heard(w.now, c.cost, limits.Status{
		Refused: s.refused, RetryAfter: s.retryAfter, HasLeft: s.hasLeft, Left: s.left, Limit: s.limit, Reset: s.reset, Fills: s.fills, Per: s.per, Took: took,
	})
	switch {
	case w.v.places > 0:
		m.part.Settle(w.now, c.cost, 0)
	case !refused:
		m.part.Settle(w.now, c.cost, c.settled)
	}
	m.serve()
	m.ask()
}
