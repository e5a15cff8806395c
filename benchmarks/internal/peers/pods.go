package peers

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// podRetries is the most retries of a call where there are many endpoints. It is as
// many as murmuration makes by default, so that the rows differ in where they go.
const podRetries = 2

// Pods returns the strategies that know the single pods of a service, in the order of
// tables. Those called tuned are set up for a client that sends each pod few requests:
// a fleet of a hundred that makes 300 calls a second to ten pods has each member call
// each pod once in three seconds, and the defaults are for far more.
func Pods() []sim.Strategy {
	return []sim.Strategy{
		{Name: "round robin", New: newRoundRobin},
		{Name: "failsafe pods", New: newFailsafePods},
		{Name: "envoy", New: newEnvoyPods(envoyDefaults, false)},
		{Name: "envoy tuned", New: newEnvoyPods(envoyTuned, true)},
		{Name: "grpc a50", New: newA50(a50Defaults)},
		{Name: "grpc a50 tuned", New: newA50(a50Tuned)},
		{Name: "linkerd", New: newLinkerd(linkerdDefaults)},
		{Name: "linkerd tuned", New: newLinkerd(linkerdTuned)},
	}
}

// path is what a client remembers of a call after its first failure, in the State of its
// attempts.
type path struct {
	tried  uint64 // the hosts that have failed it, as a set of bits
	spared int    // attempts that reached no host, and were sent to another one at once
}

// pathOf returns the path of an attempt's call. It is nil before the first failure.
func pathOf(a *sim.Attempt) *path {
	if a.N == 1 {
		a.State = nil
	}
	p, _ := a.State.(*path)
	return p
}

// failed adds a failure to the attempt's path.
func failed(a *sim.Attempt) *path {
	p := pathOf(a)
	if p == nil {
		p = &path{}
		a.State = p
	}
	p.tried |= 1 << a.Endpoint
	return p
}

// untried reports whether the attempt's call has not been at a host.
func untried(a *sim.Attempt, host int) bool {
	p := pathOf(a)
	return p == nil || p.tried&(1<<host) == 0
}

// turns takes the hosts of a service in turn, and begins with a random one.
type turns struct {
	env  *sim.Env
	last int
}

func newTurns(e *sim.Env) turns { return turns{e, e.Rand.IntN(e.Endpoints)} }

// next returns the next host that is listed and fits, or false if none is.
func (t *turns) next(fits func(host int) bool) (host int, ok bool) {
	for i := range t.env.Endpoints {
		if at := (t.last + 1 + i) % t.env.Endpoints; t.env.Listed(at) && fits(at) {
			t.last = at
			return at, true
		}
	}
	return 0, false
}

func whichever(int) bool { return true }

// fitting appends the hosts that are listed and fit to l.
func fitting(l []int, e *sim.Env, fits func(host int) bool) []int {
	for i := range e.Endpoints {
		if e.Listed(i) && fits(i) {
			l = append(l, i)
		}
	}
	return l
}

// tally counts a host's requests in an interval.
type tally struct{ ok, all int }

func (t *tally) add(o sim.Outcome) {
	t.all++
	if o == sim.OK {
		t.ok++
	}
}

func (t *tally) rate() float64 { return float64(t.ok) / float64(t.all) }

// outlying is the success rate under which a host is an outlier: so many standard
// deviations below the mean.
func outlying(rates []float64, stdevs float64) float64 {
	mean, variance := 0., 0.
	for _, r := range rates {
		mean += r / float64(len(rates))
	}
	for _, r := range rates {
		variance += (r - mean) * (r - mean) / float64(len(rates))
	}
	return mean - stdevs*math.Sqrt(variance)
}

// roundRobin takes the pods in turn and knows nothing about them. A call that fails is
// sent to two others, after the waits of backoff. It is what a load balancer does that
// passes failures on to the next upstream and keeps no record.
type roundRobin struct {
	turns turns
	rand  *rand.Rand
}

func newRoundRobin(_ time.Duration, e sim.Env) sim.Client { return &roundRobin{newTurns(&e), e.Rand} }

func (c *roundRobin) Admit(_ time.Duration, a *sim.Attempt) bool {
	host, ok := c.turns.next(func(host int) bool { return untried(a, host) })
	if !ok {
		host, ok = c.turns.next(whichever)
	}
	a.Endpoint = host
	return ok
}

func (c *roundRobin) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (c *roundRobin) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	failed(a)
	return fullJitter(c.rand, a.N), a.N <= podRetries
}

// envoyTuned ejects a pod after two failures in a row, or half of five requests in ten
// seconds, and up to half of the pods.
var envoyTuned = envoyRules{interval: envoyInterval, consecutive: 2, maxEjected: 50, rateVolume: 100, failPercent: 50, failVolume: 5}

// newEnvoyPods returns an Envoy whose hosts are pods of one priority. Its balancer is
// round robin, the default, or least request: of two hosts drawn at random the one with
// fewer requests in flight (upstream/load_balancer_impl.cc and the extension
// load_balancing_policies/least_request). Retries avoid the hosts that have failed the
// call, by the predicate previous_hosts, as Istio configures it.
func newEnvoyPods(r envoyRules, leastRequest bool) func(time.Duration, sim.Env) sim.Client {
	return func(now time.Duration, e sim.Env) sim.Client {
		c := startEnvoy(now, e, r)
		inTurn := newTurns(&c.env)
		c.most = podRetries
		c.choose = func(a *sim.Attempt) int {
			all := c.panics()
			in := func(host int) bool { return all || !c.hosts[host].ejected }
			fresh := func(host int) bool { return in(host) && untried(a, host) }
			if leastRequest {
				if host, ok := c.leastRequest(fresh); ok {
					return host
				}
			}
			for _, fits := range []func(int) bool{fresh, in} {
				if host, ok := inTurn.next(fits); ok {
					return host
				}
			}
			return c.env.Preferred // nothing is listed
		}
		return c
	}
}

// leastRequest returns the less busy one of two hosts that fit.
func (c *envoy) leastRequest(fits func(host int) bool) (host int, ok bool) {
	l := fitting(nil, &c.env, fits)
	if len(l) == 0 {
		return 0, false
	}
	one, other := l[c.rand.IntN(len(l))], l[c.rand.IntN(len(l))]
	if c.hosts[other].inFlight < c.hosts[one].inFlight {
		return other, true
	}
	return one, true
}

// Ejects implements sim.Ejector.
func (c *envoy) Ejects(host int) bool { return c.hosts[host].ejected && !c.panics() }
