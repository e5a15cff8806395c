package scenario

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Extras are the faults that can be combined with any scenario.
var Extras = []Extra{
	{ID: "loss", Title: "a tenth of the messages are lost", configure: network(sim.Network{Loss: .1})},
	{ID: "disorder", Title: "a fifth of the messages come late, out of order or twice", configure: network(sim.Network{Reorder: .2, Duplicate: .2})},
	{ID: "garble", Title: "a hundredth of the messages have bits flipped", configure: network(sim.Network{Garble: .01})},
	{ID: "crash-steward", Title: "an aggregator crashes 2 s after the onset", fault: func(r *run) {
		r.at(2*time.Second, func() { r.Crash(r.Aggregators(0)[0]) })
	}},
	{ID: "crash-member", Title: "a member that is not an aggregator crashes 2 s after the onset", fault: func(r *run) {
		r.at(2*time.Second, func() {
			if m := r.nonAggregator(); m != nil {
				r.Crash(m)
			}
		})
	}},
	{ID: "churn", Title: "each 3 s a member leaves and another joins", begin: churn},
	{ID: "split", Title: "the gossip splits 60/40 at the onset, for 40 s", fault: sixtyForty},
	{ID: "silence", Title: "no message arrives from the onset on, for 40 s", fault: func(r *run) {
		was := r.Network()
		r.SetNetwork(sim.Network{Loss: 1})
		r.at(40*time.Second, func() { r.SetNetwork(was) })
	}},
	{ID: "one-way", Title: "a tenth of the members cannot send messages, for 40 s", fault: func(r *run) {
		r.Split(func(m *sim.Member) bool { return m.Index%10 == 9 }, true)
		r.at(40*time.Second, r.Heal)
	}},
	{ID: "pause", Title: "an aggregator pauses for 5 s, 2 s after the onset", fault: func(r *run) {
		r.at(2*time.Second, func() { r.Pause(r.Aggregators(0)[0], 5*time.Second) })
	}},
	{ID: "skew", Title: "clocks run up to 1 % fast or slow, and some jump by an hour", begin: func(r *run) {
		for _, m := range r.Members() {
			r.Skew(m, .99+.02*r.FaultRand().Float64())
		}
		r.at(warmUp+3*time.Second, func() {
			for _, m := range r.Live() {
				if m.Index%5 == 0 {
					r.Jump(m, time.Hour)
				}
			}
		})
	}},
	{ID: "exponential", Title: "service times are exponential", configure: server(func(c *sim.ServerConfig) { c.Work = sim.Exponential })},
	{ID: "bimodal", Title: "one request in 20 takes ten times as long", configure: server(func(c *sim.ServerConfig) { c.Work = sim.Bimodal })},
	{ID: "pauses", Title: "the server pauses for 0.4 s every 3 s, as for a garbage collector", begin: pauses(400*time.Millisecond, 3*time.Second)},
	{ID: "pauses-3-8", Title: "the same for 0.3 s every 8 s", begin: pauses(300*time.Millisecond, 8*time.Second)},
	{ID: "pauses-5-5", Title: "the same for 0.5 s every 5 s", begin: pauses(500*time.Millisecond, 5*time.Second)},
	{ID: "pauses-5-2", Title: "the same for 0.5 s every 2 s", begin: pauses(500*time.Millisecond, 2*time.Second)},
	{ID: "spells", Title: "responses take 0.3 s longer for 1.5 s of every 5 s", begin: spells},
	{ID: "floor", Title: "2 % of the requests fail at once", begin: func(r *run) { failRequests(.02, sim.Rejected, 24*time.Hour)(r) }},
	{ID: "slower", Title: "the server is 1.6 times slower from the onset on, permanently", fault: func(r *run) {
		r.server().SetCapacity(r.World, r.server().Capacity/1.6)
	}},
	{ID: "roomy", Title: "the server never queues a request, and takes 20 ms for each", configure: server(unqueued)},
	{ID: "slow-replica", Title: "10 workers, one of them 20 times as slow", configure: server(func(c *sim.ServerConfig) {
		c.Workers, c.SlowWorkers, c.Slowdown = 10, 1, 20
	})},
	{ID: "newest-first", Title: "the server takes the newest request first", configure: server(func(c *sim.ServerConfig) { c.Order = sim.NewestFirst })},
	{ID: "drops", Title: "a short queue that drops silently", configure: server(func(c *sim.ServerConfig) { c.Queue, c.Drops = shortQueue, true })},
	{ID: "cancels", Title: "the server skips requests whose clients have given up", configure: server(func(c *sim.ServerConfig) { c.Cancels = true })},
	{ID: "tiny-queue", Title: "a queue of five, and a refusal costs half a request", configure: server(func(c *sim.ServerConfig) {
		c.Queue, c.RefusalCost = 5, .5
	})},
	{ID: "dearest-refusals", Title: "a short queue, and a refusal costs as much as a request", configure: server(func(c *sim.ServerConfig) {
		c.Queue, c.RefusalCost = shortQueue, 1
	})},
	{ID: "dear-refusals", Title: "a short queue, and a refusal costs a fifth of a request", configure: server(func(c *sim.ServerConfig) {
		c.Queue, c.RefusalCost = shortQueue, .2
	})},
	{ID: "connections", Title: "a new connection costs as much as two requests, and there are 1,000 at most", configure: server(func(c *sim.ServerConfig) {
		c.Connections = sim.Connections{Max: 1000, Cost: 2, Idle: 15 * time.Second}
	})},
	{ID: "backlog", Title: "after the fault demand is doubled, and as usual again within 20 s", fault: backlog},
	{ID: "restart", Title: "all members restart 5 s after the onset, their state lost", fault: func(r *run) {
		r.at(5*time.Second, func() {
			for _, m := range r.Live() {
				r.Restart(m)
			}
		})
	}},
	{ID: "reload", Title: "half of the calls that fail come back as new ones after 2 s", configure: resubmits(.5, 2*time.Second)},
	{ID: "redeliver", Title: "all calls that fail come back as new ones after 5 s", configure: resubmits(1, 5*time.Second)},
}

// backlog adds ten seconds' worth of calls after the fault, from users who have waited for its end.
func backlog(r *run) {
	const over, step = 20 * time.Second, 500 * time.Millisecond
	for t := time.Duration(0); t <= over; t += step {
		r.at(r.lasts+t, func() { r.demand(2 - t.Seconds()/over.Seconds()) })
	}
}

// resubmits makes clients repeat a share of the failed calls, so that the number of first attempts
// depends on the strategy.
func resubmits(share float64, after time.Duration) func(*sim.Config, *Params) {
	return func(c *sim.Config, _ *Params) {
		c.Services[0].Resubmit, c.Services[0].ResubmitAfter = share, after
	}
}

func pauses(long, every time.Duration) func(*run) {
	return func(r *run) { r.server().Pauses(r.World, long, every) }
}

func spells(r *run) {
	r.server().Delay = 0
	var next func()
	next = func() {
		r.server().Delay = 300 * time.Millisecond
		r.at(1500*time.Millisecond, func() { r.server().Delay = 0 })
		r.at(5*time.Second, next)
	}
	next()
}

func network(n sim.Network) func(*sim.Config, *Params) {
	return func(c *sim.Config, _ *Params) {
		c.Network.Loss = max(c.Network.Loss, n.Loss)
		c.Network.Duplicate = max(c.Network.Duplicate, n.Duplicate)
		c.Network.Reorder = max(c.Network.Reorder, n.Reorder)
		c.Network.Garble = max(c.Network.Garble, n.Garble)
	}
}

func server(f func(*sim.ServerConfig)) func(*sim.Config, *Params) {
	return func(c *sim.Config, _ *Params) { f(&c.Services[0].Servers[0]) }
}

// nonAggregator returns a live member that is not an aggregator, or nil.
func (r *run) nonAggregator() *sim.Member {
	aggregators := r.Aggregators(0)
next:
	for _, m := range r.Live() {
		for _, s := range aggregators {
			if s == m {
				continue next
			}
		}
		return m
	}
	return nil
}

func churn(r *run) {
	r.at(3*time.Second, func() {
		if live := r.Live(); len(live) > 1 {
			r.Leave(live[r.FaultRand().IntN(len(live))])
		}
		r.Join()
		churn(r)
	})
}
