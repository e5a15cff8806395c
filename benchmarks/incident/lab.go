package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/benchmarks/internal/proxy"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// trial is the run of one strategy, with its own servers, members and calls.
type trial struct {
	strategy strategy.Strategy
	servers  []*world.Server
	path     *proxy.Proxy // the first member's proxy, in scenarios that break it
	env      strategy.Env // common to all members
	mu       sync.Mutex
	fleet    *testbed.Fleet    // empty unless the strategy gossips
	clients  []strategy.Client // by member; a restart replaces them all
	calls    [][]call          // by member; each written by its own goroutine
	open     []float64         // the members' mean admit ratio, every sampleInterval
}

// members returns the current clients of the members.
func (e *trial) members() []strategy.Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.clients
}

// call is the schedule and outcome of one call. All times count from the start of the run.
type call struct {
	due, began, ended time.Duration
	ok                bool
	reloads           int             // how often the user repeats it after a failure
	sent              []time.Duration // attempts
}

// lab is one run of a scenario.
type lab struct {
	plan   *world.Plan
	trials []*trial
	start  time.Time
	ticks  []time.Duration // delays of the lab's own ticks
}

const (
	sampleInterval   = 500 * time.Millisecond // between the points of a plot
	lagInterval      = 50 * time.Millisecond  // between samples of the scheduling lag
	formationTimeout = 15 * time.Second       // for the clusters to form
)

// incident runs all strategies through a scenario concurrently.
func incident(ctx context.Context, p *world.Plan, protocol string, l []strategy.Strategy, show *progress) (*Report, error) {
	b := &lab{plan: p}
	defer b.close()
	for _, w := range l {
		e := &trial{strategy: w}
		b.trials = append(b.trials, e)
		if err := e.prepare(ctx, p, w.OverGRPC(protocol)); err != nil {
			return nil, fmt.Errorf("%s: %w", w.Name, err)
		}
	}
	if err := b.awaitFormation(ctx); err != nil {
		return nil, err
	}
	if err := b.run(ctx, show); err != nil {
		return nil, err
	}
	return b.report(protocol), nil
}

// prepare starts the servers and the members.
func (e *trial) prepare(ctx context.Context, p *world.Plan, overGRPC bool) error {
	e.env = strategy.Env{GRPC: overGRPC, Zoned: p.Zoned, Pods: p.Pods > 0}
	for z := range p.Servers() {
		s := world.NewServer(p, z)
		if err := s.Listen(overGRPC); err != nil {
			return err
		}
		e.servers = append(e.servers, s)
		e.env.Endpoints = append(e.env.Endpoints, strategy.Endpoint{
			Name: string(rune('a' + z)), URL: s.URL, Addr: s.Addr, Capacity: p.CapacityOf(z),
		})
	}
	if p.Path {
		var err error
		if e.path, err = proxy.New(e.env.Endpoints[0].Addr, p.Seed); err != nil {
			return err
		}
		e.path.Set(proxy.Fault{Stall: e.servers[0].InFault})
	}
	return e.start(ctx, p)
}

// start starts a new set of members, and then closes the previous ones.
func (e *trial) start(ctx context.Context, p *world.Plan) error {
	var started []strategy.Client
	fleet := new(testbed.Fleet)
	var err error
	for m := range p.Members {
		mine := e.env
		mine.Preferred, mine.Fleet = p.ZoneOf(m), fleet
		if p.Path && m == 0 {
			x := mine.Endpoints[0]
			x.Addr, x.URL = e.path.Addr, "http://"+e.path.Addr
			mine.Endpoints = []strategy.Endpoint{x}
		}
		var c strategy.Client
		if c, err = e.strategy.New(ctx, mine); err != nil {
			break
		}
		started = append(started, c)
	}
	e.mu.Lock()
	ended := e.clients
	e.clients, e.fleet = started, fleet
	e.mu.Unlock()
	closeAll(ended)
	return err
}

// closeAll closes clients concurrently.
func closeAll(l []strategy.Client) {
	_ = testbed.CloseAll(l, func(c strategy.Client) error { c.Close(); return nil })
}

// awaitFormation waits until all clusters have formed, or formationTimeout has passed.
func (b *lab) awaitFormation(ctx context.Context) error {
	late := time.Now().Add(formationTimeout)
	for _, e := range b.trials {
		_ = e.fleet.AwaitFormation(ctx, time.Until(late))
	}
	return ctx.Err()
}

// run makes the users' calls, and waits until all of them have ended.
func (b *lab) run(ctx context.Context, show *progress) error {
	b.start = time.Now().Add(200 * time.Millisecond)
	var users sync.WaitGroup
	var arrivals [][]time.Duration // by member
	for m := range b.plan.Members {
		due := b.plan.Arrivals(m)
		arrivals = append(arrivals, due)
		for _, e := range b.trials {
			e.calls = append(e.calls, make([]call, len(due)))
			calls := e.calls[m]
			for i, d := range due {
				calls[i].due, calls[i].reloads = d, b.plan.Reloads(i)
			}
		}
	}
	restarts := make([]error, len(b.trials))
	for i, e := range b.trials {
		for _, s := range e.servers {
			s.Begin(b.start)
		}
		for m, due := range arrivals {
			users.Go(func() { b.drive(ctx, e, m, due) })
		}
		if b.plan.Restart > 0 {
			users.Go(func() {
				if b.until(ctx, b.plan.Onset+b.plan.Restart) {
					restarts[i] = e.start(ctx, b.plan)
				}
			})
		}
	}
	b.watch(show, testbed.Go(users.Wait))
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return errors.Join(restarts...)
}

// until waits until t after the start of the run. It returns false if ctx ends first.
func (b *lab) until(ctx context.Context, t time.Duration) bool {
	return testbed.Sleep(ctx, time.Until(b.start.Add(t))) == nil
}

// drive makes one member's calls when they are due, and the reloads of those that fail.
func (b *lab) drive(ctx context.Context, e *trial, member int, due []time.Duration) {
	testbed.Drive(ctx, b.start, due, func(i int) {
		c := &e.calls[member][i]
		c.began = time.Since(b.start)
		b.call(ctx, e.members()[member], c)
		for ; !c.ok && c.reloads > 0; c.reloads-- {
			if next := c.ended + world.ReloadAfter; next > b.plan.Traffic() || !b.until(ctx, next) {
				return
			}
			b.call(ctx, e.members()[member], c)
		}
	})
}

func (b *lab) call(ctx context.Context, client strategy.Client, c *call) {
	ctx, cancel := context.WithTimeout(ctx, strategy.Deadline)
	defer cancel()
	ctx, trip := strategy.NewAttemptLog(ctx)
	err := client.Call(ctx)
	c.ended, c.ok = time.Since(b.start), err == nil
	for _, t := range trip.Sent() {
		c.sent = append(c.sent, t.Sub(b.start))
	}
}

// watch samples the clients' admit ratios and the scheduling lag until the calls have ended.
func (b *lab) watch(show *progress, finished <-chan struct{}) {
	for i := 0; ; i++ {
		due := b.start.Add(time.Duration(i) * lagInterval)
		select {
		case <-time.After(time.Until(due)):
		case <-finished:
			return
		}
		b.ticks = append(b.ticks, time.Since(due))
		if i%int(sampleInterval/lagInterval) > 0 {
			continue
		}
		now := time.Since(b.start)
		for _, e := range b.trials {
			clients := e.members()
			sum := 0.0
			for _, c := range clients {
				sum += c.AdmitRatio()
			}
			e.open = append(e.open, sum/float64(len(clients)))
		}
		show.at(b.plan, now)
	}
}

// close closes all clients and servers.
func (b *lab) close() {
	var all []strategy.Client
	for _, e := range b.trials {
		all = append(all, e.members()...)
	}
	closeAll(all)
	for _, e := range b.trials {
		if e.path != nil {
			e.path.Close()
		}
		for _, s := range e.servers {
			s.Close()
		}
	}
}
