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
	newClient func(ctx context.Context, url string, t *tally) (client, error)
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
	c, err := r.newClient(ctx, r.server.URL(), &r.tally)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients = append(r.clients, c)
	r.dead = append(r.dead, false)
	return nil
}

// drive makes each of a member's calls when it is due, even if earlier calls have
// not ended (an open loop: users do not wait for each other).
func (r *run) drive(ctx context.Context, start time.Time, member int, due []time.Duration, calls *sync.WaitGroup) {
	for _, d := range due {
		if testbed.Sleep(ctx, time.Until(start.Add(d))) != nil {
			return
		}
		r.mu.Lock()
		if r.dead[member] {
			r.mu.Unlock()
			return
		}
		i := len(r.calls)
		r.calls = append(r.calls, call{due: d})
		r.late = max(r.late, time.Since(start.Add(d)))
		c := r.clients[member]
		r.mu.Unlock()
		calls.Go(func() {
			err := c.call(ctx)
			r.tally.record(err)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.calls[i].done, r.calls[i].ok = time.Since(start), err == nil
		})
	}
}

// kill crashes a member.
func (r *run) kill(member int) {
	r.mu.Lock()
	c := r.clients[member]
	r.dead[member] = true
	r.mu.Unlock()
	c.kill()
}

// close closes all clients. It does not call gossip.Cluster.Leave, because no member remains that
// would mistake this for a crash. A real service calls Leave before Close.
func (r *run) close() {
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
	res.RefusedSpans, res.UnexplainedSpans = r.tally.spans.Refused.Load(), r.tally.spans.Unexplained.Load()

	between := func(t, from, to time.Duration) bool { return t >= from && t < to }
	firsts, attempts, wanted, ok := 0, 0, 0, 0
	for _, c := range calls {
		if between(c.due, s.stallAt, min(end+10*time.Second, s.traffic())) {
			firsts++
		}
		if c.due >= s.stallAt {
			wanted++
			if c.ok {
				ok++
			}
		}
	}
	for _, t := range arrived {
		if between(t, s.stallAt, min(end+10*time.Second, s.traffic())) {
			attempts++
		}
		if between(t, s.stallAt, end) {
			res.AttemptsDown++
		}
	}
	res.Amplification = testbed.Round(float64(attempts) / float64(max(firsts, 1)))
	res.Goodput = testbed.Round(float64(ok) / float64(max(wanted, 1)))
	res.Peak = testbed.Round(testbed.Peak(arrived, time.Second, end+time.Second, s.traffic()) / s.capacity)
	res.RecoveryS = recovery(calls, end, s.traffic())
	return res
}

// recovery looks for the first five seconds after the stall in which 97 % of the calls
// succeed, in steps of a quarter of a second. It returns how long after the end of the stall
// they begin, in seconds, or nil if there are none.
func recovery(calls []call, end, traffic time.Duration) *float64 {
	const window, step = 5 * time.Second, 250 * time.Millisecond
	for from := end; from+window <= traffic; from += step {
		wanted, ok := 0, 0
		for _, c := range calls {
			if c.due >= from && c.due < from+window {
				wanted++
				if c.ok {
					ok++
				}
			}
		}
		if wanted > 0 && float64(ok) >= .97*float64(wanted) {
			s := (from - end).Seconds()
			return &s
		}
	}
	return nil
}
