package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// refuser sends no calls.
type refuser struct{ retrier }

func (*refuser) Admit(time.Duration, *sim.Attempt) bool { return false }

// TestNeedless checks the count of needless refusals at a server that takes 100 ms per request.
// Member 0 sends its calls, and member 1 refuses its own.
func TestNeedless(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name          string
		sent, refused []time.Duration
		begin         func(*sim.World, *sim.Server)
		want          int // calls that were refused needlessly
	}{
		{"an idle server", nil, all(3, 0), nil, 3},
		{"has time for ten in a second", nil, all(20, 0), nil, 9}, // the tenth response would come with the timeout
		{"after those that were sent", all(5, 0), all(20, 0), nil, 4},
		{"a busy server", all(20, 0), all(3, 0), nil, 0},
		{"a stalled one", all(1, 0), all(3, ms), func(w *sim.World, s *sim.Server) {
			s.Stall()
			w.After(2*time.Second, func() { s.Resume(w) })
		}, 0},
		{"stalled for a short time", all(1, 0), all(3, ms), func(w *sim.World, s *sim.Server) {
			s.Stall()
			w.After(650*ms, func() { s.Resume(w) })
		}, 2},
		{"a slow one", nil, all(3, 0), func(w *sim.World, s *sim.Server) { s.SetCapacity(w, 1) }, 0},
		{"one that would have refused, too", nil, all(3, 0), func(_ *sim.World, s *sim.Server) {
			s.Fate = func(*sim.Member) sim.Fate { return sim.Rejected }
		}, 0},
	} {
		w := sim.New(sim.Config{
			Members: 2, RTT: rtt, Services: quiet(sim.ServerConfig{Capacity: 10}),
			Strategy: sim.Strategy{Name: "one refuses", New: func(_ time.Duration, e sim.Env) sim.Client {
				if e.Member == 1 {
					return &refuser{}
				}
				return &retrier{}
			}},
		})
		if c.begin != nil {
			c.begin(w, w.Service(0).Servers[0])
		}
		for member, calls := range [][]time.Duration{append(c.sent, 5*time.Second), c.refused} {
			for _, at := range calls {
				w.After(at, func() { w.Begin(0, w.Members()[member]) })
			}
		}
		w.Run(10 * time.Second)
		refused, unretried := w.Service(0).Count.Harm(0, 1)
		if got := refused * float64(len(c.sent)+len(c.refused)); int(got+.5) != c.want || unretried != 0 {
			t.Errorf("%s: %.1f refusals were needless, want %d; %.2f of the calls were not sent again", c.name, got, c.want, unretried)
		}
	}
}

// TestUnretried checks the count of retries that would have succeeded, with a client that never
// retries and a server that rejects every other request.
func TestUnretried(t *testing.T) {
	w := sim.New(sim.Config{Members: 1, Services: quiet(sim.ServerConfig{Capacity: 10}), Strategy: sim.NoRetries()})
	asked := 0
	w.Service(0).Servers[0].Fate = func(*sim.Member) sim.Fate {
		if asked++; asked%2 > 0 {
			return sim.Rejected
		}
		return sim.Queued
	}
	for _, at := range []time.Duration{0, 200 * time.Millisecond, 400 * time.Millisecond, time.Second} { // idle time is allocated when the next call arrives
		w.After(at, func() { w.Begin(0, w.Members()[0]) })
	}
	w.Run(2 * time.Second)
	if refused, unretried := w.Service(0).Count.Harm(0, 1); refused != 0 || unretried != 1 {
		t.Errorf("%.2f refused, %.2f not sent again", refused, unretried)
	}
}
