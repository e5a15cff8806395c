package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// settings are the values of the flags.
type settings struct {
	members  int
	duration time.Duration
	stallAt  time.Duration
	stall    time.Duration
	open     time.Duration // open period of the breakers that are tuned for short outages
	capacity float64
	load     float64 // share of the capacity
	seed     uint64
	chaos    []string
}

// traffic is how long new calls are made. The rest of the duration is left for the
// last calls to finish their attempts.
func (s settings) traffic() time.Duration { return s.duration - 5*time.Second }

// serverState returns the state of each server at t.
func (s settings) serverState(t time.Duration) testbed.State {
	if t >= s.stallAt && t < s.stallAt+s.stall {
		return testbed.State{Share: 0}
	}
	return testbed.State{Share: 1}
}

// run is the trial of one strategy. It has its own server, and the same traffic as the other runs.
type run struct {
	name      string // in JSON
	title     string // in tables
	about     string
	newClient func(context.Context, *run) (client, error)
	fleet     testbed.Fleet // empty unless the strategy has a cluster
	server    testbed.Server
	queue     testbed.Queue
	tally     tally

	mu      sync.Mutex
	clients []client
	dead    []bool
	late    time.Duration

	calls []call
}

// call records one call: when it was due, when it ended, and whether it succeeded.
type call struct {
	due  time.Duration
	done time.Duration // 0 until the call has ended
	ok   bool
}

// arrivals draws the times at which one member's calls are due, as a Poisson process.
func arrivals(s settings, member int) []time.Duration {
	return testbed.Arrivals(s.seed, member, s.capacity*s.load/float64(s.members), s.traffic())
}

// prepare starts the server and creates the clients.
func (r *run) prepare(ctx context.Context, s settings, start time.Time) error {
	r.queue.Capacity, r.queue.StateAt = s.capacity, s.serverState
	r.queue.Begin(start)
	r.server.Handler = r.queue.Handle
	if err := r.server.Start(ctx); err != nil {
		return err
	}
	for range s.members {
		if err := r.join(ctx); err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return nil
}

func (r *run) join(ctx context.Context) error {
	c, err := r.newClient(ctx, r)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients = append(r.clients, c)
	r.dead = append(r.dead, false)
	return nil
}

// drive makes a member's calls at the given times, until the member crashes.
func (r *run) drive(ctx context.Context, start time.Time, member int, due []time.Duration) {
	testbed.Drive(ctx, start, due, func(n int) {
		r.mu.Lock()
		if r.dead[member] {
			r.mu.Unlock()
			return
		}
		i, c := len(r.calls), r.clients[member]
		r.calls = append(r.calls, call{due: due[n]})
		r.late = max(r.late, time.Since(start)-due[n])
		r.mu.Unlock()

		err := c.call(ctx)
		r.tally.record(err)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.calls[i].done, r.calls[i].ok = time.Since(start), err == nil
	})
}

// kill crashes a member.
func (r *run) kill(member int) {
	r.mu.Lock()
	c := r.clients[member]
	r.dead[member] = true
	r.mu.Unlock()
	c.kill()
}

// close closes the cluster, the clients and the server.
func (r *run) close() {
	_ = r.fleet.Close()
	for i, c := range r.clients {
		if !r.dead[i] {
			c.kill()
		}
	}
	r.server.Close()
}

// result has the figures of a run.
type result struct {
	title            string
	Name             string   `json:"name"`
	Amplification    float64  `json:"amplification"` // requests per call, from the start of the stall to 10 s after its end
	Goodput          float64  `json:"goodput"`       // share of the calls that succeeded, from the start of the stall to the end
	AttemptsDown     int      `json:"attempts_down"` // requests that reached the server while it stalled
	RecoveryS        *float64 `json:"recovery_s"`    // from the end of the stall until 97 % of the calls of 5 s succeed; null: never
	Peak             float64  `json:"peak"`          // most requests in any second after the stall, divided by the capacity
	ThrottledRetries int64    `json:"retries_while_dimmed"`
	Refused          int64    `json:"refused"`           // calls that failed because a breaker or the cluster refused an attempt
	Unexplained      int64    `json:"unexplained"`       // of these, calls whose error lacks the source, the evidence or its age
	RefusedSpans     int64    `json:"refused_spans"`     // spans of refused calls; there should be one for each
	UnexplainedSpans int64    `json:"unexplained_spans"` // of these, spans that lack the source, the evidence or its age
	LateMS           float64  `json:"late_ms"`           // longest delay in starting a call, which is the measurement error
}

func (r *run) result(s settings) result {
	r.mu.Lock()
	calls := slices.Clone(r.calls)
	late := r.late
	r.mu.Unlock()
	arrived := r.queue.Arrived()
	end := s.stallAt + s.stall
	res := result{title: r.title, Name: r.name, ThrottledRetries: r.tally.throttledRetries.Load(), LateMS: float64(late.Microseconds()) / 1000}
	res.Refused, res.Unexplained = r.tally.refused.Load(), r.tally.unexplained.Load()
	res.RefusedSpans, res.UnexplainedSpans = r.tally.spans.Failed.Load(), r.tally.spans.UnexplainedFailure.Load()

	countCalls := func(from, to time.Duration) (ok, all int) {
		for _, c := range calls {
			if c.due >= from && c.due < to {
				all++
				if c.ok {
					ok++
				}
			}
		}
		return ok, all
	}
	settled := min(end+10*time.Second, s.traffic())
	_, firstAttempts := countCalls(s.stallAt, settled)
	res.Amplification = testbed.Ratio(testbed.Count(arrived, s.stallAt, settled), firstAttempts)
	res.AttemptsDown = testbed.Count(arrived, s.stallAt, end)
	res.Goodput = testbed.Ratio(countCalls(s.stallAt, s.traffic()))
	res.Peak = testbed.Round(testbed.Peak(arrived, time.Second, end+time.Second, s.traffic()) / s.capacity)
	res.RecoveryS = testbed.Recovery(end, s.traffic(), countCalls)
	return res
}
