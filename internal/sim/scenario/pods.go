package scenario

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Pods are the incidents of single pods, in the order in which tables show them. Unless the title
// says otherwise, there are ten pods with a capacity of 50 requests per second each, and the
// members spread 300 calls per second over them. Members do not know the pods' capacity.
var Pods = ofPods([]Scenario{
	{ID: "P1", Title: "one of ten pods refuses every request", configure: tenPods, fault: faultyPods(1, failShare(1, sim.Rejected))},
	{ID: "P2", Title: "one of ten pods hangs", configure: tenPods, fault: faultyPods(1, failShare(1, sim.Dropped))},
	{ID: "P3", Title: "one of ten pods is ten times slower", configure: tenPods, fault: faultyPods(1, slower(10))},
	{ID: "P4", Title: "one of ten pods fails half of its requests at once", configure: tenPods, fault: faultyPods(1, failShare(.5, sim.Rejected))},
	{ID: "P5", Title: "three of ten pods refuse every request", configure: tenPods, fault: faultyPods(3, failShare(1, sim.Rejected))},
	{ID: "P6", Title: "all ten pods are half as fast, which is too slow for the load", configure: tenPods, fault: allSlow},
	{ID: "P7", Title: "all ten pods are replaced, one every 6 s", configure: replaced, fault: rollout},
	{ID: "P8", Title: "a node with three of the ten pods of one of two zones is lost", configure: twoZones, fault: lostNode},
	{ID: "P9", Title: "three pods serve 40 calls per second in 250 ms instead of 20, and could serve 48", configure: threePods, fault: slowSmallPods},
})

func ofPods(l []Scenario) []Scenario {
	for i := range l {
		l[i].Lasts, l[i].pods = time.Minute, true
	}
	return l
}

const (
	pods            = 10              // in a zone
	podLoad         = 300             // calls a second to the pods of a zone
	graceSeconds    = 2               // seconds after the onset in which attempts at bad pods do not count
	rolloutInterval = 6 * time.Second // time between the replacements of two pods

	// Kubernetes removes a pod from its service's endpoints when it begins to terminate the pod.
	// Each client learns of that at its next lookup, after a delay within these bounds.
	minDiscoveryDelay, maxDiscoveryDelay = time.Second, 2 * time.Second

	// nodeGrace is how long Kubernetes waits for a node's heartbeat before it removes the node's
	// pods from the endpoints: the default of node-monitor-grace-period.
	nodeGrace = 50 * time.Second
)

func tenPods(c *sim.Config, _ *Params) {
	c.Services = []sim.ServiceConfig{{Load: podLoad, Even: true, Servers: slices.Repeat([]sim.ServerConfig{{Capacity: 50}}, pods)}}
}

// threePods configures a small service whose pods handle four requests at a time. The timeout is
// 0.4 of Params.Timeout, so 400 ms by default.
func threePods(c *sim.Config, p *Params) {
	p.Timeout = times(p.Timeout, .4)
	c.Timeout = p.Timeout
	c.Services = []sim.ServiceConfig{{Load: 40, Even: true, Servers: slices.Repeat([]sim.ServerConfig{{Capacity: 4 / .02, Workers: 4, Cancels: true}}, 3)}}
}

func slowSmallPods(r *run) {
	for _, pod := range r.Service(0).Servers {
		pod.SetCapacity(r.World, 4/.25)
		r.at(r.lasts, func() { heal(r, pod) })
	}
}

// replaced adds the ten pods that take over in a rollout.
func replaced(c *sim.Config, p *Params) {
	tenPods(c, p)
	s := &c.Services[0]
	s.Servers = append(s.Servers, slices.Repeat([]sim.ServerConfig{{Capacity: 50, Unlisted: true}}, pods)...)
}

func twoZones(c *sim.Config, _ *Params) {
	s := sim.ServiceConfig{Load: 2 * podLoad, ZoneLoads: []float64{podLoad, podLoad}, Even: true}
	for i := range 2 * pods {
		s.Servers = append(s.Servers, sim.ServerConfig{Capacity: 50, Zone: i / pods})
	}
	c.Zones, c.Services = 2, []sim.ServiceConfig{s}
}

// faultyPods applies a fault to the first n pods until the scenario's fault ends.
func faultyPods(n int, what func(*run, *sim.Server)) func(*run) {
	return func(r *run) {
		for i, pod := range r.Service(0).Servers[:n] {
			r.pods.bad = append(r.pods.bad, badPod{i, graceSeconds})
			what(r, pod)
			r.at(r.lasts, func() { heal(r, pod) })
		}
		r.pods.detectable = true
	}
}

func heal(r *run, pod *sim.Server) {
	pod.Fate = nil
	pod.SetCapacity(r.World, pod.Capacity)
}

// failShare gives a share of a pod's requests the given fate.
func failShare(share float64, fate sim.Fate) func(*run, *sim.Server) {
	return func(r *run, pod *sim.Server) {
		rng := r.FaultRand()
		pod.Fate = func(*sim.Member) sim.Fate {
			if share == 1 || rng.Float64() < share {
				return fate
			}
			return sim.Queued
		}
	}
}

func slower(times float64) func(*run, *sim.Server) {
	return func(r *run, pod *sim.Server) { pod.SetCapacity(r.World, pod.Capacity/times) }
}

// allSlow is an overload: no pod is worse than its siblings, and none should be ejected.
func allSlow(r *run) {
	for _, pod := range r.Service(0).Servers {
		slower(2)(r, pod)
		r.at(r.lasts, func() { heal(r, pod) })
	}
}

// rollout replaces the pods as a Deployment does with maxSurge 1 and maxUnavailable 0. When a new
// pod is ready, an old one is terminated. It finishes its requests and accepts no further
// connections, but members keep calling it until their service discovery drops it.
func rollout(r *run) {
	all := r.Service(0).Servers
	for i := range pods {
		begins := time.Duration(i) * rolloutInterval
		r.at(begins, func() {
			r.pods.bad = append(r.pods.bad, badPod{i, int(begins / time.Second)})
			all[i].Fate = always(sim.Unreached)
			r.setListed(i, false)
			r.setListed(pods+i, true)
		})
	}
}

// lostNode makes three pods unresponsive: they do not even refuse connections.
func lostNode(r *run) {
	for i := range 3 {
		r.pods.bad = append(r.pods.bad, badPod{i, graceSeconds})
		r.Service(0).Servers[i].Fate = always(sim.Dropped)
		r.at(nodeGrace, func() { r.setListed(i, false) })
	}
	r.pods.detectable = true
}

// setListed adds a pod to, or removes it from, each member's service discovery after a random
// delay.
func (r *run) setListed(pod int, listed bool) {
	r.Service(0).Servers[pod].Unlisted = !listed
	for _, m := range r.Live() {
		late := minDiscoveryDelay + time.Duration(r.FaultRand().Int64N(int64(maxDiscoveryDelay-minDiscoveryDelay)))
		r.at(late, func() { r.List(m, 0, pod, listed) })
	}
}

// PodFigures are the figures of the scenarios in Pods. They are about the calls that are made
// during the fault.
type PodFigures struct {
	Goodput        float64  `json:"goodput"`      // share of the calls that succeeded
	P99            float64  `json:"p99_s"`        // 99th percentile of how long calls took, with all their attempts and including those that failed
	Attempts       int      `json:"attempts_bad"` // attempts at the bad pods from 2 s after the onset on; in P7, all at pods that had gone
	Known          *float64 `json:"known_s"`      // time until half of the members had ejected each bad pod; null: never, or there are none
	FalseEjections float64  `json:"avoided_well"` // share of the time in which members had ejected a healthy pod
}

// podWatch collects the data for PodFigures.
type podWatch struct {
	bad        []badPod
	detectable bool // the members are expected to detect the bad pods
	known      time.Duration
	took       []time.Duration
	ejected    int // samples in which a member had ejected a healthy pod
	samples    int // all samples of healthy pods
}

// badPod is a faulty pod. Attempts at it are counted from the given second after the onset.
type badPod struct{ index, from int }

// watchPods begins to observe the fault.
func (r *run) watchPods(start time.Duration) {
	r.Service(0).Ended = func(made, took time.Duration, _ bool) {
		if made >= start && made < start+r.lasts {
			r.pods.took = append(r.pods.took, took)
		}
	}
	r.sampleEjections(start)
}

// sampleEjections counts the members that have ejected each pod, every 20 ms until the fault ends.
func (r *run) sampleEjections(start time.Duration) {
	w := r.pods
	known := w.detectable
	for i, pod := range r.Service(0).Servers {
		n := 0
		for _, m := range r.Live() {
			if m.Ejects(0, i) {
				n++
			}
		}
		if slices.ContainsFunc(w.bad, func(b badPod) bool { return b.index == i }) {
			known = known && 2*n >= len(r.Live())
		} else if !pod.Unlisted {
			w.ejected += n
			w.samples += len(r.Live())
		}
	}
	if known && w.known == 0 {
		w.known = r.Now() - start
	}
	if r.Now()-start < r.lasts {
		r.at(20*time.Millisecond, func() { r.sampleEjections(start) })
	}
}

func (r *run) podFigures(end int) *PodFigures {
	w, s := r.pods, r.Service(0)
	f := &PodFigures{Goodput: s.Count.Goodput(r.onset, end), FalseEjections: float64(w.ejected) / float64(max(w.samples, 1))}
	if len(w.took) > 0 {
		slices.Sort(w.took)
		f.P99 = w.took[len(w.took)*99/100].Seconds()
	}
	for _, b := range w.bad {
		f.Attempts += s.Servers[b.index].Arrived(r.onset+b.from, end)
	}
	if w.known > 0 {
		f.Known = pointer(w.known.Seconds())
	}
	return f
}

// meanPods averages the figures of runs that differ only in the seed. Known is null if it is null
// in any run.
func meanPods(l []Result) *PodFigures {
	if l[0].Pods == nil {
		return nil
	}
	n := float64(len(l))
	m, known, attempts := &PodFigures{}, 0., 0
	never := false
	for _, r := range l {
		m.Goodput += r.Pods.Goodput / n
		m.P99 += r.Pods.P99 / n
		m.FalseEjections += r.Pods.FalseEjections / n
		attempts += r.Pods.Attempts
		if r.Pods.Known == nil {
			never = true
			continue
		}
		known += *r.Pods.Known / n
	}
	m.Attempts = attempts / len(l)
	if !never {
		m.Known = &known
	}
	return m
}
