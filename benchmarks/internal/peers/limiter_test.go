package peers

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// fill sends attempts until one is refused.
func fill(c sim.Client) (inFlight []*sim.Attempt) {
	for {
		a := &sim.Attempt{N: 1}
		if !c.Admit(sim.Start, a) {
			return inFlight
		}
		inFlight = append(inFlight, a)
	}
}

// TestLimits repeatedly fills each limiter with attempts that have the same outcome.
func TestLimits(t *testing.T) {
	const ms = time.Millisecond
	type round struct {
		o    sim.Outcome
		took time.Duration
		want int // the resulting limit
	}
	for _, c := range []struct {
		name    string
		initial int
		rounds  []round
	}{
		{"aimd", 10, []round{
			{sim.Failed, 10 * ms, 10}, // ignored
			{sim.GivenUp, 10 * ms, 10},
			{sim.OK, 10 * ms, 16}, // six were sent while half of the limit was in use
			{sim.TimedOut, time.Second, 1},
			{sim.OK, 10 * ms, 2},
		}},
		{"vegas", 20, []round{
			{sim.Failed, 10 * ms, 20},
			{sim.OK, 10 * ms, 44},  // four steps of six
			{sim.OK, 100 * ms, 21}, // one less for each that was sent while half was in use
			{sim.TimedOut, time.Second, 1},
		}},
		{"gradient2", 20, []round{
			{sim.Failed, 10 * ms, 20},
			{sim.OK, 10 * ms, 28},
			{sim.TimedOut, time.Second, 1},
		}},
	} {
		s, ok := ByName(c.name)
		if !ok {
			t.Fatalf("there is no %s", c.name)
		}
		client := s.New(sim.Start, env(1))
		sent := fill(client)
		if len(sent) != c.initial {
			t.Errorf("%s begins with %d, want %d", c.name, len(sent), c.initial)
		}
		for i, r := range c.rounds {
			for _, a := range sent {
				client.End(sim.Start, a, r.o, r.took)
			}
			if sent = fill(client); len(sent) != r.want {
				t.Errorf("%s: %d at the same time after round %d, want %d", c.name, len(sent), i+1, r.want)
			}
		}
	}
}

// TestLimitsFollowQueue uses a server that processes attempts one at a time, in 10 ms each. Callers
// wait for 1 s, so it can serve 100 queued attempts in time.
func TestLimitsFollowQueue(t *testing.T) {
	const each, timeout = 10 * time.Millisecond, time.Second
	for _, c := range []struct {
		name        string
		least, most int
	}{
		{"aimd", 20, 110}, {"vegas", 5, 20}, {"gradient2", 5, 110},
	} {
		s, _ := ByName(c.name)
		client := s.New(sim.Start, env(1))
		for range 200 {
			sent := fill(client)
			for i, a := range sent {
				if took := time.Duration(i+1) * each; took <= timeout {
					client.End(sim.Start, a, sim.OK, took)
				} else {
					client.End(sim.Start, a, sim.TimedOut, timeout)
				}
			}
		}
		if n := len(fill(client)); n < c.least || n > c.most {
			t.Errorf("%s lets %d through at the same time, want %d to %d", c.name, n, c.least, c.most)
		}
	}
}
