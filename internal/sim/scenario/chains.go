package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Chains are the incidents in chains of services, in the order in which tables show them. Users
// call the first service. Nine of ten requests to a service need the next one downstream. The last
// service has the limited capacity and the fault. All hops have the same number of members, and
// users give up after three seconds. Attempts time out after a second at every hop, except that the
// timeout halves with each hop in C3g, and doubles with each hop, up to a second, in C3s.
var Chains = slices.Concat(
	chains(2, "", equal, chainFaults),
	chains(3, "", equal, chainFaults),
	chains(3, "g", growing, chainFaults[:2]),
	chains(3, "s", shrinking, chainFaults[:2]),
	[]Scenario{{
		ID: "CS-stall", Title: "two services need the same database, which stalls for 10 s", Lasts: 10 * time.Second, chain: true,
		configure: sharedDatabase, fault: stall,
	}, {
		ID: "CP-stall", Title: "the database of three small pods stalls for 10 s, which are the last of 2 services", Lasts: 10 * time.Second, chain: true,
		configure: smallPods, fault: stallAll,
	}, {
		ID: "CP-late", Title: "three small pods take 1.5 s for each request for 20 s, which are the last of 2 services", Lasts: 20 * time.Second, chain: true,
		configure: smallPods, fault: slowPods,
	}},
)

var chainFaults = []Scenario{
	{ID: "slow", Title: "has half of its capacity for 20 s", Lasts: 20 * time.Second, fault: halveFor(20 * time.Second)},
	{ID: "hang", Title: "is unresponsive for 20 s", Lasts: 20 * time.Second, fault: failRequests(1, sim.Dropped, 20*time.Second)},
	{ID: "stall", Title: "stalls for 10 s, its backlog intact", Lasts: 10 * time.Second, fault: stall},
	{ID: "refuse", Title: "refuses everything for 20 s", Lasts: 20 * time.Second, fault: refuse(20 * time.Second)},
	{ID: "half", Title: "refuses half of the requests for 20 s", Lasts: 20 * time.Second, fault: failRequests(.5, sim.Rejected, 20*time.Second)},
}

// equal, growing and shrinking return the attempt timeout at a hop, counted from the user, as a
// fraction of the usual one. Growing timeouts get longer towards the user.
func equal(int, int) float64            { return 1 }
func growing(tier, tiers int) float64   { return 1 / float64(int(1)<<tier) }
func shrinking(tier, tiers int) float64 { return 1 / float64(int(1)<<(tiers-1-tier)) }

// userTimeout is how long users wait for their calls.
const userTimeout = 3 * time.Second

// localShare is the share of the requests that a server handles without a downstream call.
const localShare = .1

func chains(tiers int, kind string, timeout func(tier, tiers int) float64, faults []Scenario) (l []Scenario) {
	for _, s := range faults {
		s.ID, s.Title, s.chain = fmt.Sprintf("C%d%s-%s", tiers, kind, s.ID), fmt.Sprintf("the last of %d services %s", tiers, s.Title), true
		s.configure = func(c *sim.Config, p *Params) {
			last := c.Services[0]
			last.Name = "last"
			c.Members = max(p.N/tiers, 1)
			c.Services = nil
			for tier := range tiers - 1 {
				downstream := last.Name
				if tier < tiers-2 {
					downstream = fmt.Sprint("tier-", tier+2)
				}
				c.Services = append(c.Services, sim.ServiceConfig{
					Name: fmt.Sprint("tier-", tier+1), Downstream: downstream, LocalShare: localShare, Timeout: times(p.Timeout, timeout(tier, tiers)), Servers: upstreamServer(p, tiers),
				})
			}
			c.Services[0].Load, last.Load = last.Load, 0
			c.Services[0].CallTimeout = userTimeout
			last.Timeout = times(p.Timeout, timeout(tiers-1, tiers))
			c.Services = append(c.Services, last)
		}
		l = append(l, s)
	}
	return l
}

// upstreamServer returns a server with ample capacity, whose processes are 1/parts of the members.
func upstreamServer(p *Params, parts int) []sim.ServerConfig {
	return []sim.ServerConfig{{Capacity: 4 * p.Capacity, Processes: max(p.N/parts, 1)}}
}

func times(d time.Duration, x float64) time.Duration { return time.Duration(x * float64(d)) }

// smallPods replaces the last service by three pods that each get a few calls per second.
func smallPods(c *sim.Config, p *Params) {
	p.Capacity /= 25
	last := sim.ServiceConfig{Name: "last", Even: true, Servers: slices.Repeat([]sim.ServerConfig{{Capacity: p.Capacity, Workers: 4}}, 3)}
	c.Members = max(p.N/2, 1)
	c.Services = []sim.ServiceConfig{{Downstream: last.Name, LocalShare: localShare, Load: p.Rho * p.Capacity, CallTimeout: userTimeout, Servers: upstreamServer(p, 2)}, last}
}

func stallAll(r *run) {
	for _, s := range r.Services()[len(r.Services())-1].Servers {
		s.Stall()
		r.at(r.lasts, func() { s.Resume(r.World) })
	}
	r.down = func(int) bool { return true }
}

// slowPods makes each request take 1.5 s at pods that handle four at a time. Requests that are
// queued when the fault ends still take as long.
func slowPods(r *run) {
	const takes = 1.5
	for _, s := range r.Services()[len(r.Services())-1].Servers {
		s.SetCapacity(r.World, float64(s.Workers)/takes)
		r.at(r.lasts, func() {
			r.at(times(time.Second, takes*float64(s.Waiting())/float64(s.Workers)), func() { s.SetCapacity(r.World, s.Capacity) })
		})
	}
	r.down = func(int) bool { return true }
}

// sharedDatabase configures two services that get equal load from users and call the same database.
func sharedDatabase(c *sim.Config, p *Params) {
	database := c.Services[0]
	c.Members = max(p.N/3, 1)
	database.Name = "database"
	c.Services = nil
	for _, name := range []string{"orders", "invoices"} {
		c.Services = append(c.Services, sim.ServiceConfig{Name: name, Downstream: database.Name, LocalShare: localShare, Load: database.Load / 2, CallTimeout: userTimeout, Servers: upstreamServer(p, 3)})
	}
	database.Load = 0
	c.Services = append(c.Services, database)
}

// ChainFigures are the additional figures of the scenarios in Chains.
type ChainFigures struct {
	Before   float64 `json:"before_goodput"` // share of the users' calls that succeeded in the last 10 s before the fault
	InFault  float64 `json:"fault_goodput"`
	After    float64 `json:"after_goodput"` // until 60 s after the fault
	Attempts float64 `json:"attempts_last"` // attempts at the last service during the fault, per user call that needs it
	// Restricted is, by service, the mean number of seconds for which its callers were restricted.
	Restricted []float64 `json:"restricted_s"`
}

// watchChain counts the restricted members ten times a second until the world ends.
func (r *run) watchChain() {
	for i, s := range r.Services() {
		r.restricted[i] += .1 * float64(s.Count.RestrictedMembers) / float64(r.callers(i))
	}
	r.at(100*time.Millisecond, r.watchChain)
}

// callers returns how many members call the i-th service.
func (r *run) callers(i int) (n int) {
	for _, m := range r.Live() {
		if m.Uses(i) {
			n++
		}
	}
	return max(n, 1)
}

func (r *run) chainFigures(end int) *ChainFigures {
	first, last := &r.Service(0).Count, r.server()
	needs := 0
	for _, s := range r.Services()[:len(r.Services())-1] {
		if s.Load > 0 { // users call it
			share := 1 - s.LocalShare
			if !slices.ContainsFunc(r.Services(), func(t *sim.Service) bool { return t.Name == s.Downstream && t.Downstream == "" }) {
				share *= 1 - localShare // of three tiers
			}
			for _, n := range s.Count.Wanted[r.onset:end] {
				needs += int(1000 * share * float64(n))
			}
		}
	}
	f := &ChainFigures{
		Before: first.Goodput(r.onset-10, r.onset), InFault: first.Goodput(r.onset, end), After: first.Goodput(end, end+int(afterFault/time.Second)),
		Attempts: 1000 * float64(last.Arrived(r.onset, end)) / float64(max(needs, 1)),
	}
	f.Restricted = append(f.Restricted, r.restricted...)
	return f
}

// meanChains averages the figures of runs that differ only in the seed.
func meanChains(l []Result) *ChainFigures {
	if l[0].Chain == nil {
		return nil
	}
	n := float64(len(l))
	m := &ChainFigures{Restricted: make([]float64, len(l[0].Chain.Restricted))}
	for _, r := range l {
		m.Before += r.Chain.Before / n
		m.InFault += r.Chain.InFault / n
		m.After += r.Chain.After / n
		m.Attempts += r.Chain.Attempts / n
		for i, s := range r.Chain.Restricted {
			m.Restricted[i] += s / n
		}
	}
	return m
}
