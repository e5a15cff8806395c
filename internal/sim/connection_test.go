package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// TestConnections calls a server that needs 100 ms for a request and 200 ms more if it has to open
// a connection, and that accepts two connections.
func TestConnections(t *testing.T) {
	t.Parallel()
	const s = time.Second
	var got []outcome
	w := sim.New(sim.Config{
		Members: 3, RTT: rtt, Strategy: retrying(0, func(o outcome) { got = append(got, o) }),
		Services: quiet(sim.ServerConfig{Capacity: 10, Connections: sim.Connections{Max: 2, Cost: 2, Idle: 5 * s}}),
	})
	server := w.Service(0).Servers[0]
	fails := func(f sim.Fate) func() {
		return func() { server.Fate = func(*sim.Member) sim.Fate { return f } }
	}
	w.After(45*s-ms, fails(sim.Cut))
	w.After(45*s+ms, fails(sim.Queued))
	w.After(60*s, server.Stall)
	w.After(62*s, func() { server.Resume(w) })
	w.After(70*s, func() { w.Restart(w.Members()[0]) })
	type call struct {
		member int
		at     time.Duration
		takes  time.Duration
		o      sim.Outcome
	}
	calls := []call{
		{0, 1 * s, 100 * ms, sim.OK}, // connections cost nothing at first
		{0, 20 * s, 300 * ms, sim.OK},
		{0, 21 * s, 100 * ms, sim.OK}, // uses the connection again
		{0, 27 * s, 300 * ms, sim.OK}, // the connection was idle for too long
		{1, 28 * s, 300 * ms, sim.OK},
		{2, 29 * s, 0, sim.Failed}, // two connections are open already
		{2, 40 * s, 300 * ms, sim.OK},
		{0, 44 * s, 300 * ms, sim.OK},
		{0, 45 * s, 0, sim.Failed},
		{0, 46 * s, 300 * ms, sim.OK}, // a failure closed the connection
		{0, 60 * s, s - rtt, sim.TimedOut},
		{0, 63 * s, 300 * ms, sim.OK}, // the timeout of the client closed the connection
		{0, 66 * s, 100 * ms, sim.OK},
		{0, 71 * s, 300 * ms, sim.OK}, // a new process has no connections
	}
	for _, c := range calls {
		w.After(c.at, func() { w.Begin(0, w.Members()[c.member]) })
	}
	w.Run(80 * s)
	for i, o := range got {
		got[i].at, got[i].took = o.at-o.took, o.took-rtt
	}
	for i, c := range calls {
		if want := (outcome{c.member, 1, c.at, c.takes, c.o}); i >= len(got) || got[i] != want {
			t.Fatalf("call %d: %v, want %v", i, got[min(i, len(got)):], want)
		}
	}
}
