package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Many is a run in which many services stall at the same time. All members use all of them. It
// shows whether the coordination keeps up.
type Many struct {
	N, Services int // number of members and of services
	Seed        uint64
	Each        float64       // first attempts a second that each member sends to each service
	Stall       time.Duration // how long all services stall; default 15 s
	Progress    func(float64) // called now and then with the share that is done; may be nil
}

// ManyResult says how fresh the members' verdicts were during and shortly after the stall, and how
// much traffic that took. Shares are over all pairs of a member and a service.
type ManyResult struct {
	Fresh      float64       // share with two fresh verdicts, on average
	Least      float64       // the same in the worst second
	Restricted float64       // share that was throttled, or followed an open shared breaker, at the end of the stall
	Age99      time.Duration // 99th percentile of the age of advice in force
	GossipBps  float64       // bytes of gossip that each member sent in the busiest second
	DirectBps  float64       // bytes that each member sent directly to others in the busiest second
	Packets    float64       // direct messages a second that each member sent, on average
	Pruned     uint64        // messages that full queues of gossip dropped
	Virtual    time.Duration
	Events     uint64
}

// GossipCap is how many bytes a second a member can gossip with the library's settings of
// memberlist: four packets of 1,400 bytes every 100 ms.
const GossipCap = 56000

// Run runs the simulation.
func (s *Many) Run() (r ManyResult) {
	setDefault(&s.Stall, 15*time.Second)
	c := sim.Config{Seed: s.Seed, Members: s.N, Strategy: sim.Murmuration(sim.Options{})}
	load := s.Each * float64(s.N)
	for i := range s.Services {
		c.Services = append(c.Services, sim.ServiceConfig{
			Name: fmt.Sprintf("svc-%d", i), Load: load, Servers: []sim.ServerConfig{{Capacity: load / .8}},
		})
	}
	w := sim.New(c)
	w.Run(12 * time.Second) // long enough for all members to receive verdicts about all services
	for _, svc := range w.Services() {
		svc.Servers[0].Stall()
	}
	settle, watched := 4*time.Second, s.Stall+5*time.Second
	w.Run(settle)
	before := w.Messages()
	var ages []time.Duration
	r.Least = 1
	seconds := int(watched / time.Second)
	for i := range seconds {
		if settle+time.Duration(i)*time.Second == s.Stall {
			r.Restricted = restrictedShare(w)
			for _, svc := range w.Services() {
				svc.Servers[0].Resume(w)
			}
		}
		was := w.Messages()
		w.Run(time.Second)
		now := w.Messages()
		r.GossipBps = max(r.GossipBps, float64(now.GossipSent-was.GossipSent)/float64(s.N))
		r.DirectBps = max(r.DirectBps, float64(now.SendBytes-was.SendBytes)/float64(s.N))
		fresh := freshness(w, &ages)
		r.Fresh += fresh / float64(seconds)
		r.Least = min(r.Least, fresh)
		if s.Progress != nil {
			s.Progress(float64(i+1) / float64(seconds))
		}
	}
	slices.Sort(ages)
	if len(ages) > 0 {
		r.Age99 = ages[len(ages)*99/100]
	}
	after := w.Messages()
	r.Packets = float64(after.Sends-before.Sends) / float64(s.N) / watched.Seconds()
	r.Pruned, r.Virtual, r.Events = after.Pruned, w.Now()-sim.Start, w.Events()
	return r
}

// freshness returns the share of the pairs of a member and a service that have two fresh verdicts.
// It appends the ages of all advice in force to ages.
func freshness(w *sim.World, ages *[]time.Duration) float64 {
	fresh, all := 0, 0
	for _, m := range w.Live() {
		for i := range w.Services() {
			a := m.Advice(i, 0)
			all++
			if a.FreshVerdicts >= 2 {
				fresh++
			}
			if a.InForce() {
				*ages = append(*ages, m.Local(w.Now())-a.AsOf)
			}
		}
	}
	return float64(fresh) / float64(max(all, 1))
}

func restrictedShare(w *sim.World) float64 {
	n, all := 0, 0
	for _, s := range w.Services() {
		n += s.Count.RestrictedMembers
		all += len(w.Live())
	}
	return float64(n) / float64(max(all, 1))
}
