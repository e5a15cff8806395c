package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

const (
	ms  = time.Millisecond
	rtt = 2 * ms // round trip of a request, without its time at the server
)

// scripted is a world in which a test makes every call itself: member i makes call i at calls[i].
// then holds further actions, by time.
type scripted struct {
	server  sim.ServerConfig
	timeout time.Duration // default 1 s
	calls   []time.Duration
	then    map[time.Duration]func(*sim.World, *sim.Server)
}

// run returns how the calls ended, in the order in which they ended.
func (f *scripted) run() (ends []outcome, s *sim.Server) {
	w := sim.New(sim.Config{
		Members: max(len(f.calls), 1), Timeout: f.timeout, RTT: rtt, Services: quiet(f.server),
		Strategy: retrying(0, func(o outcome) { ends = append(ends, o) }),
	})
	s = w.Service(0).Servers[0]
	for at, do := range f.then {
		w.After(at, func() { do(w, s) })
	}
	for i, at := range f.calls {
		w.After(at, func() { w.Begin(0, w.Members()[i]) })
	}
	w.Run(time.Minute)
	return ends, s
}

func stall(_ *sim.World, s *sim.Server) { s.Stall() }

func resume(w *sim.World, s *sim.Server) { s.Resume(w) }

// all returns the times of n simultaneous calls.
func all(n int, at time.Duration) []time.Duration { return slices.Repeat([]time.Duration{at}, n) }

// TestServer checks how and when each of a few requests ends.
func TestServer(t *testing.T) {
	t.Parallel()
	ten := func(c sim.ServerConfig) sim.ServerConfig { // 100 ms a request
		c.Capacity = 10
		return c
	}
	type end struct {
		member int
		at     time.Duration // without the RTT
		o      sim.Outcome
	}
	for _, c := range []struct {
		name string
		scripted
		want []end
	}{
		{"one after the other", scripted{server: ten(sim.ServerConfig{}), calls: all(3, ms)},
			[]end{{0, 101 * ms, sim.OK}, {1, 201 * ms, sim.OK}, {2, 301 * ms, sim.OK}}},
		{"an idle server serves at once", scripted{server: ten(sim.ServerConfig{}), calls: []time.Duration{0, 500 * ms}},
			[]end{{0, 100 * ms, sim.OK}, {1, 600 * ms, sim.OK}}},
		{"newest first", scripted{server: ten(sim.ServerConfig{Order: sim.NewestFirst}), calls: []time.Duration{0, ms, 2 * ms, 150 * ms}},
			[]end{{0, 100 * ms, sim.OK}, {2, 200 * ms, sim.OK}, {3, 300 * ms, sim.OK}, {1, 400 * ms, sim.OK}}},
		{"a full queue refuses", scripted{server: ten(sim.ServerConfig{Queue: 1}), calls: []time.Duration{0, ms, 2 * ms}},
			[]end{{2, 2 * ms, sim.Failed}, {0, 100 * ms, sim.OK}, {1, 200 * ms, sim.OK}}},
		{"or drops", scripted{server: ten(sim.ServerConfig{Queue: 1, Drops: true}), calls: []time.Duration{0, ms, 2 * ms}},
			[]end{{0, 100 * ms, sim.OK}, {1, 200 * ms, sim.OK}, {2, 1002*ms - rtt, sim.TimedOut}}},
		{"refusing costs work", scripted{server: ten(sim.ServerConfig{Queue: 1, RefusalCost: .5}), calls: []time.Duration{0, ms, 2 * ms, 3 * ms, 250 * ms}},
			[]end{{2, 2 * ms, sim.Failed}, {3, 3 * ms, sim.Failed}, {0, 100 * ms, sim.OK}, {1, 300 * ms, sim.OK}, {4, 400 * ms, sim.OK}}},
		{"four workers share the capacity", scripted{server: sim.ServerConfig{Capacity: 40, Workers: 4}, calls: all(5, 0)},
			[]end{{0, 100 * ms, sim.OK}, {1, 100 * ms, sim.OK}, {2, 100 * ms, sim.OK}, {3, 100 * ms, sim.OK}, {4, 200 * ms, sim.OK}}},
		{"a slow worker", scripted{server: sim.ServerConfig{Capacity: 20, Workers: 2, SlowWorkers: 1, Slowdown: 2.5}, calls: all(4, 0)},
			[]end{{1, 100 * ms, sim.OK}, {2, 200 * ms, sim.OK}, {0, 250 * ms, sim.OK}, {3, 300 * ms, sim.OK}}},
		{"a stall keeps the backlog, and what is being served", scripted{server: ten(sim.ServerConfig{}), calls: []time.Duration{0, ms, 2 * ms, 300 * ms},
			then: map[time.Duration]func(*sim.World, *sim.Server){50 * ms: stall, 500 * ms: resume}},
			[]end{{0, 100 * ms, sim.OK}, {1, 600 * ms, sim.OK}, {2, 700 * ms, sim.OK}, {3, 800 * ms, sim.OK}}},
		{"abandoned requests are still served", scripted{server: ten(sim.ServerConfig{}), calls: []time.Duration{0, 0, 2 * time.Second},
			then: map[time.Duration]func(*sim.World, *sim.Server){0: stall, 2 * time.Second: resume}},
			[]end{{0, 1000*ms - rtt, sim.TimedOut}, {1, 1000*ms - rtt, sim.TimedOut}, {2, 2300 * ms, sim.OK}}},
		{"unless the server cancels", scripted{server: ten(sim.ServerConfig{Cancels: true}), calls: []time.Duration{0, 0, 2 * time.Second},
			then: map[time.Duration]func(*sim.World, *sim.Server){0: stall, 2 * time.Second: resume}},
			[]end{{0, 1000*ms - rtt, sim.TimedOut}, {1, 1000*ms - rtt, sim.TimedOut}, {2, 2100 * ms, sim.OK}}},
		{"a late response is a timeout", scripted{server: ten(sim.ServerConfig{}), timeout: 150 * ms, calls: all(2, 0)},
			[]end{{0, 100 * ms, sim.OK}, {1, 150*ms - rtt, sim.TimedOut}}},
		{"a new capacity holds for the next request", scripted{server: ten(sim.ServerConfig{}), calls: all(3, 0),
			then: map[time.Duration]func(*sim.World, *sim.Server){50 * ms: func(w *sim.World, s *sim.Server) { s.SetCapacity(w, 20) }}},
			[]end{{0, 100 * ms, sim.OK}, {1, 150 * ms, sim.OK}, {2, 200 * ms, sim.OK}}},
		{"no capacity is a stall", scripted{server: ten(sim.ServerConfig{}), calls: all(2, 0),
			then: map[time.Duration]func(*sim.World, *sim.Server){
				50 * ms:  func(w *sim.World, s *sim.Server) { s.SetCapacity(w, 0) },
				300 * ms: func(w *sim.World, s *sim.Server) { s.SetCapacity(w, 10) },
			}},
			[]end{{0, 100 * ms, sim.OK}, {1, 400 * ms, sim.OK}}},
		{"fates cost the server nothing", scripted{server: ten(sim.ServerConfig{}), calls: all(3, 0),
			then: map[time.Duration]func(*sim.World, *sim.Server){0: func(_ *sim.World, s *sim.Server) {
				s.Fate = func(m *sim.Member) sim.Fate { return []sim.Fate{sim.Rejected, sim.Dropped, sim.Queued}[m.Index] }
			}}},
			[]end{{0, 0, sim.Failed}, {2, 100 * ms, sim.OK}, {1, 1000*ms - rtt, sim.TimedOut}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []end
			ends, s := c.run()
			for _, e := range ends {
				got = append(got, end{e.member, e.at - rtt, e.o})
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%v, want %v", got, c.want)
			}
			if n := s.Arrived(0, 60); n != len(c.calls) || s.Waiting() > 0 || s.Busy() > 0 {
				t.Errorf("%d of %d requests arrived; %d wait and %d are served in the end", n, len(c.calls), s.Waiting(), s.Busy())
			}
		})
	}
}

// TestBacklog lets a queue grow for ten seconds. It must hold everything that arrived, and be
// served in order of arrival.
func TestBacklog(t *testing.T) {
	t.Parallel()
	var served []outcome
	w := sim.New(sim.Config{
		Members: 1, Timeout: time.Hour, Services: []sim.ServiceConfig{{Load: 800}},
		Strategy: retrying(0, func(o outcome) { served = append(served, o) }),
	})
	s := w.Service(0).Servers[0]
	s.Stall()
	w.Run(10 * time.Second)
	if n := s.Arrived(0, 10); s.Waiting() != n || n < 7500 || n > 8500 || len(served) > 0 {
		t.Errorf("%d of %d requests wait; %d have ended", s.Waiting(), n, len(served))
	}
	w.SetLoad(0, -1)
	s.Resume(w)
	w.Run(20 * time.Second)
	if s.Waiting() > 0 || len(served) != s.Arrived(0, 30) {
		t.Errorf("%d wait, %d of %d have ended", s.Waiting(), len(served), s.Arrived(0, 30))
	}
	began := func(o outcome) time.Duration { return o.at - o.took }
	if !slices.IsSortedFunc(served, func(a, b outcome) int { return int(began(a) - began(b)) }) {
		t.Error("not in the order in which they came")
	}
}

// TestSaturated checks that an overloaded server with a slow worker serves as many requests as its
// workers can handle.
func TestSaturated(t *testing.T) {
	t.Parallel()
	for _, work := range []struct {
		name string
		c    sim.ServerConfig
	}{
		{"constant work", sim.ServerConfig{}},
		{"exponential work", sim.ServerConfig{Work: sim.Exponential}},
	} {
		c := work.c
		c.Capacity, c.Workers, c.SlowWorkers, c.Slowdown = 1000, 10, 1, 20
		ok := 0
		w := sim.New(sim.Config{
			Members: 1, Timeout: time.Hour, Services: []sim.ServiceConfig{{Load: 1500, Servers: []sim.ServerConfig{c}}},
			Strategy: retrying(0, func(o outcome) {
				if o.o == sim.OK { // the others were refused
					ok++
				}
			}),
		})
		w.Run(time.Minute)
		near(t, work.name+" served", float64(ok), 60*1000*(9+1./20)/10, .02)
	}
}
