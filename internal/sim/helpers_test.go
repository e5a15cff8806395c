package sim_test

import (
	"maps"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// outcome is how an attempt of a test's client ended.
type outcome struct {
	member int
	n      int // number of the attempt
	at     time.Duration
	took   time.Duration
	o      sim.Outcome
}

// retrying returns a strategy whose clients send every first attempt and up to n retries, without
// backoff. If onEnd is not nil, it is called with the outcome of each attempt.
func retrying(n int, onEnd func(outcome)) sim.Strategy {
	return sim.Strategy{Name: "retries", New: func(_ time.Duration, e sim.Env) sim.Client {
		return &retrier{n: n, member: e.Member, onEnd: onEnd}
	}}
}

type retrier struct {
	n      int
	member int
	onEnd  func(outcome)
}

func (*retrier) Admit(time.Duration, *sim.Attempt) bool { return true }

func (r *retrier) End(now time.Duration, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	if r.onEnd != nil {
		r.onEnd(outcome{r.member, a.N, now - sim.Start, took, o})
	}
}

func (r *retrier) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	return 0, a.N <= r.n
}

// nopWatch is a sim.Watch that does nothing. Tests embed it and override the methods that they
// need.
type nopWatch struct{}

func (nopWatch) After(*sim.World)                                        {}
func (nopWatch) Sent(*sim.World, *sim.Member, int, *sim.Attempt)         {}
func (nopWatch) Delivered(*sim.World, *sim.Member, []byte)               {}
func (nopWatch) Published(*sim.World, *sim.Member, int, int, sim.Advice) {}
func (nopWatch) Decided(*sim.World, *sim.Member, *sim.Decision)          {}
func (nopWatch) Ticked(*sim.World, *sim.Member)                          {}
func (nopWatch) MembersChanged(*sim.World, *sim.Member)                  {}

// brief reports whether tests must be quick: slow tests are off, or the race detector, which makes
// tests ten times slower, is on. It would find little here, since a world runs on one goroutine.
func brief() bool { return !testenv.Slow() || testenv.RaceDetector }

// quiet returns a service with one endpoint and no load, so that a test makes all calls.
func quiet(c sim.ServerConfig) []sim.ServiceConfig {
	return []sim.ServiceConfig{{Load: -1, Servers: []sim.ServerConfig{c}}}
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// cluster is a world whose members use the library's client to call one endpoint.
type cluster struct {
	*sim.World
	nopWatch
}

func newCluster(seed uint64, members int, capacity, load float64, net sim.Network) *cluster {
	c := &cluster{}
	c.World = sim.New(sim.Config{
		Seed: seed, Members: members, Strategy: sim.Murmuration(sim.Options{}), Network: net, Watch: c,
		Services: []sim.ServiceConfig{{Load: load, Servers: []sim.ServerConfig{{Capacity: capacity}}}},
	})
	return c
}

func (c *cluster) After(*sim.World) {} // resolves the conflict between World.After and nopWatch.After

func (c *cluster) server() *sim.Server { return c.Service(0).Servers[0] }

func (c *cluster) count() *sim.Counts { return &c.Service(0).Count }

// stall stops the server for d. Its queue stays.
func (c *cluster) stall(d time.Duration) {
	c.server().Stall()
	c.World.After(d, func() { c.server().Resume(c.World) })
}

// recovered returns how many seconds after second from the service had recovered, or -1. See
// sim.Counts.Recovery.
func (c *cluster) recovered(from int) int { return c.count().Recovery(from, c.Second()-2) }
