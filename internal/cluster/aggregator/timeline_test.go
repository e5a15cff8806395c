package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
)

// server serves calls in order, including those whose callers have given up.
type server struct {
	bears   float64       // capacity in calls per second; 0 means stalled
	takes   time.Duration // latency without queueing
	refuses int           // queue length at which it refuses calls, each at a quarter of the cost of a response; 0 means never
	fails   float64       // share of the calls that fail at once, whatever the load
}

// call is a call to a server.
type call struct {
	member     int
	at, served time.Duration // served is 0 until the call is served
}

// play simulates members that call a server, subject to the aggregator's admit ratio.
type play struct {
	*bench
	server
	each    float64 // demand of each member, in calls per second
	lies    func(m *member)
	through float64       // fractional admitted call, carried over
	owed    []float64     // fractional call of each member, carried over
	fail    float64       // fractional failure, carried over
	free    time.Duration // when the server finishes the work that it has begun
	ticks   int
	queue   []*call
	open    []*call
	good    float64 // calls that got a response in the last step
}

// tick simulates one tick. Calls are spread evenly over it, but their number varies between ticks.
func (p *play) tick() {
	seen, now := make([]load, len(p.members)), p.now
	const steps = 50
	p.ticks++
	more := 1 + .2*float64(p.ticks%5-2)/2
	for range steps {
		for i := range p.members {
			demand := more * p.each * aggregator.Tick.Seconds() / steps
			p.owed[i] += demand
			for ; p.owed[i] >= 1; p.owed[i]-- {
				p.send(now, i, &seen[i])
			}
		}
		now += aggregator.Tick / steps
		for p.bears > 0 && p.free < now && len(p.queue) > 0 {
			c := p.queue[0]
			p.free = max(p.free, c.at, now-aggregator.Tick/steps) + time.Duration(float64(time.Second)/p.bears)
			c.served, p.queue = p.free+p.takes, p.queue[1:]
		}
	}
	still := p.open[:0]
	for _, c := range p.open {
		l := &seen[c.member]
		switch latencies := c.served - c.at; {
		case c.served > 0 && c.served <= now && latencies <= time.Second:
			l.latency = (l.latency*time.Duration(l.ok) + latencies) / time.Duration(l.ok+1)
			l.ok++
			p.good++
		case now-c.at >= time.Second:
			l.slow++
		default:
			still = append(still, c)
			p.members[c.member].row.Flow.InFlight++
		}
	}
	p.open = still
	if p.lies != nil {
		p.lies(p.members[0])
	}
	p.bench.tick(seen...)
	for _, m := range p.members {
		m.row.Flow.InFlight = 0
	}
}

func (p *play) send(now time.Duration, from int, l *load) {
	if p.through += p.d.AdmitRatio.Float(); p.through < 1 {
		l.dimmed++
		return
	}
	p.through--
	c := &call{member: from, at: now}
	switch p.fail += p.fails; {
	case p.refuses > 0 && len(p.queue) >= p.refuses:
		p.free += time.Duration(float64(time.Second) / p.bears / 4)
		l.fast++
	case p.fail >= 1:
		p.fail--
		l.fast++
	default:
		p.queue, p.open = append(p.queue, c), append(p.open, c)
	}
}

// TestTimelines runs four members, each with a demand of 100 calls per second, against an endpoint
// of varying capacity.
func TestTimelines(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	good := server{bears: 1000, takes: 10 * ms}
	half := server{bears: 200, takes: 10 * ms}
	down := server{}
	type step struct {
		lasts     time.Duration
		server    server
		phi, most float64 // bounds of the final admit ratio
		good      float64 // minimum goodput, in calls per second
		why       aggregator.Reason
	}
	for _, tc := range []struct {
		name  string
		lies  func(m *member) // falsifies the reports of the first member
		steps []step
	}{
		{name: "all is well", steps: []step{
			{20 * s, good, 1, 1, 395, aggregator.Healthy},
		}},
		{name: "half of the capacity is lost", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{20 * s, half, .35, .6, 150, aggregator.Overloaded},
			{10 * s, good, 1, 1, 300, aggregator.Healthy},
		}},
		{name: "it stalls", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{10 * s, down, .005, .011, 0, aggregator.Unresponsive},
			{10 * s, good, 1, 1, 300, aggregator.Healthy},
		}},
		{name: "it stalls before anybody knows it", steps: []step{
			{2 * s, down, .005, .011, 0, aggregator.Unresponsive},
			{4 * s, good, 1, 1, 170, aggregator.Healthy},
		}},
		{name: "it pauses", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{s / 2, down, 1, 1, 0, aggregator.Healthy},
			{5 * s, good, 1, 1, 390, aggregator.Healthy},
		}},
		{name: "it is slow by itself", steps: []step{
			{10 * s, server{bears: 1000, takes: 700 * ms}, 1, 1, 340, aggregator.Healthy},
			{40 * s, server{bears: 1000, takes: 900 * ms}, 1, 1, 250, aggregator.Healthy}, // It takes some seconds to rule out load as the cause.
		}},
		{name: "it refuses what it has no room for", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{20 * s, server{bears: 200, takes: 10 * ms, refuses: 20}, 1, 1, 120, aggregator.Shedding},
			{20 * s, good, 1, 1, 300, aggregator.Healthy},
		}},
		{name: "one of four waits in vain", lies: func(m *member) { m.row.Totals.FailSlow += 1000 }, steps: []step{
			{20 * s, good, 1, 1, 390, aggregator.Healthy},
		}},
		{name: "one of four reports high latency and rejections", steps: []step{
			{20 * s, good, 1, 1, 390, aggregator.Healthy},
		}, lies: func(m *member) {
			m.row.Totals.OK += 1000
			m.row.Totals.OKLatency += 900 * s
			m.row.Totals.FailFast += 1000
		}},
		{name: "it stalls, and one of four says that it answers", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{10 * s, down, .005, .011, 0, aggregator.Unresponsive},
			{10 * s, good, 1, 1, 300, aggregator.Healthy},
		}, lies: func(m *member) {
			m.row.Totals.OK += 50
			m.row.Totals.OKLatency += 50 * 10 * ms
		}},
		{name: "a third fails, whatever the load", steps: []step{
			{10 * s, good, 1, 1, 390, aggregator.Healthy},
			{20 * s, server{bears: 1000, takes: 10 * ms, fails: .33}, 1, 1, 250, aggregator.Healthy},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := &play{bench: newBench(t, 4), each: 100, lies: tc.lies, owed: make([]float64, 4)}
			for i, x := range tc.steps {
				p.server, p.good = x.server, 0
				for range x.lasts / aggregator.Tick {
					p.tick()
				}
				admitRatio, got := p.d.AdmitRatio.Float(), p.good/x.lasts.Seconds()
				if admitRatio < x.phi-.001 || admitRatio > x.most+.001 || got < x.good || p.d.Reason != x.why {
					t.Errorf("step %d: %.3f may go since %v, and %.0f a second are answered; want %v to %v since %v, and %v", i, admitRatio, p.d.Reason, got, x.phi, x.most, x.why, x.good)
				}
			}
		})
	}
}
