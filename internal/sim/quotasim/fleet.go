package quotasim

import (
	"strconv"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// fleet holds the members of a cluster and the aggregators of their quota. Messages between them
// take 2 ms.
type fleet struct {
	w           *world
	members     []*member
	aggregators []*aggregator
	seq         uint64
	cut         bool // the network is partitioned
}

type member struct {
	f         *fleet
	i         int
	client    *client.Member
	waiting   map[client.WaitID]*call
	timerGen  int
	mean, dev float64 // moving mean and deviation of the latency, in seconds
}

type aggregator struct {
	quota *quota.Aggregator
	at    int // the member that runs it
}

const detectionDelay = 10 * time.Second // until each side of a partition has detected the missing members

func newFleet(w *world) limiter {
	f := &fleet{w: w}
	for i := range w.n {
		m := &member{f: f, i: i, waiting: map[client.WaitID]*call{}, client: client.NewMember(w.now, client.Config{Limit: w.provider.Limit, Seed: w.r.Uint64()})}
		f.members = append(f.members, m)
		if w.n > 1 {
			w.every(quota.Tick, func() {
				if r, ok := m.client.Tick(w.now); ok {
					m.report(r)
				}
			})
		}
	}
	f.setMembers(0, w.n, 0)
	if w.cut > 0 {
		w.after(2*time.Minute, func() { f.cut = true })
		w.after(2*time.Minute+detectionDelay, func() { f.setMembers(0, w.cut, w.n-w.cut); f.setMembers(w.cut, w.n, w.cut) })
		w.after(3*time.Minute, func() { f.cut = false; f.setMembers(0, w.n, 0) })
	}
	return f
}

// every calls f with period d, starting at a random phase.
func (w *world) every(d time.Duration, f func()) {
	var tick func()
	tick = func() { f(); w.after(d, tick) }
	w.after(time.Duration(w.r.Float64()*float64(d)), tick)
}

// setMembers makes the members in [first, end) one cluster, whose aggregators are its first three
// members.
func (f *fleet) setMembers(first, end, missing int) {
	if f.w.n == 1 {
		return
	}
	names := []string{}
	for i := first; i < min(first+3, end); i++ {
		names = append(names, strconv.Itoa(i))
		s := f.aggregatorAt(i)
		if s == nil {
			s = &aggregator{quota.NewAggregator(f.w.now), i}
			f.aggregators = append(f.aggregators, s)
			f.w.every(quota.Tick, func() { s.quota.Tick(f.w.now, func(to string, a quota.Allocation) { f.sendReply(s, to, a) }) })
		}
		s.quota.SetMembership(end-first, missing, func(name string) bool { return memberIndex(name) >= first && memberIndex(name) < end })
	}
	for _, m := range f.members[first:end] {
		m.client.SetMembership(f.w.now, end-first, missing, names)
	}
}

// memberIndex returns the index of the member with the given name.
func memberIndex(name string) int {
	i, _ := strconv.Atoi(name)
	return i
}

func (f *fleet) aggregatorAt(at int) *aggregator {
	for _, s := range f.aggregators {
		if s.at == at {
			return s
		}
	}
	return nil
}

// reachable reports whether messages from member a arrive at member b.
func (f *fleet) reachable(a, b int) bool { return !f.cut || a < f.w.cut == (b < f.w.cut) }

func (f *fleet) sendReply(s *aggregator, to string, a quota.Allocation) {
	i := memberIndex(to)
	if f.reachable(s.at, i) {
		f.w.after(2*time.Millisecond, func() {
			f.members[i].client.Apply(f.w.now, strconv.Itoa(s.at), a)
			f.members[i].serve()
		})
	}
}

func (m *member) report(r quota.Report) {
	f := m.f
	f.seq++
	seq, name := f.seq, strconv.Itoa(m.i)
	for _, s := range f.aggregators {
		if !f.reachable(m.i, s.at) {
			continue
		}
		f.w.after(2*time.Millisecond, func() {
			s.quota.Report(f.w.now, name, 1, seq, r)
			if r.Urgent {
				if a, ok := s.quota.Allocate(f.w.now, name); ok {
					f.sendReply(s, name, a)
				}
			}
			s.quota.Reassign(f.w.now, func(to string, a quota.Allocation) { f.sendReply(s, to, a) })
		})
	}
}

func (m *member) ask() {
	if m.client.NeedsUrgentReport() {
		m.report(m.client.Urgent(m.f.w.now))
	}
}

func (f *fleet) acquire(c *call) {
	m, w := f.members[c.member], f.w
	maxWait := max(c.deadline-w.now-secs(m.mean+4*m.dev), 0) // package quota also reserves time for the response
	request := client.Request{Cost: c.cost, MaxWait: maxWait, MayAsk: true, Reported: true}
	turn, ok := m.client.Take(w.now, request)
	switch {
	case !ok:
	case turn == 0:
		c.grant()
	default:
		m.waiting[turn] = c
		w.after(m.client.MaxWait(&request), func() {
			if m.waiting[turn] == c {
				m.client.Leave(turn)
				delete(m.waiting, turn)
				m.serve()
			}
		})
		m.serve()
	}
	m.ask()
}

// serve grants the queued calls that are due, and schedules the next check.
func (m *member) serve() {
	w := m.f.w
	for {
		turn, wait := m.client.Next(w.now)
		if turn == 0 {
			if rejected := m.client.NextRejected(w.now); rejected != 0 {
				delete(m.waiting, rejected)
				continue
			}
			if wait > 0 {
				m.timerGen++
				look := m.timerGen
				w.after(wait, func() {
					if m.timerGen == look {
						m.serve()
						m.ask()
					}
				})
			}
			return
		}
		if c := m.waiting[turn]; c != nil {
			delete(m.waiting, turn)
			c.grant()
		}
	}
}

func (f *fleet) record(c *call, s status, took time.Duration) {
	m, w := f.members[c.member], f.w
	if !s.refused {
		if m.mean == 0 {
			m.mean = took.Seconds()
		}
		m.dev += (max(took.Seconds()-m.mean, m.mean-took.Seconds()) - m.dev) / 8
		m.mean += (took.Seconds() - m.mean) / 8
	}
	m.client.EndCall(c.cost)
	refused := m.client.RecordResponse(w.now, c.cost, limits.Status{
		Refused: s.refused, RetryAfter: s.retryAfter, HasLeft: s.hasLeft, Left: s.left, Limit: s.limit, Reset: s.reset, Fills: s.fills, Per: s.per, Took: took,
	})
	switch {
	case w.server.maxInFlight > 0:
		m.client.Settle(w.now, c.cost, 0)
	case !refused:
		m.client.Settle(w.now, c.cost, c.settled)
	}
	m.serve()
	m.ask()
}
