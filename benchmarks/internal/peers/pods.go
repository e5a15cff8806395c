package peers

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// podRetries is the maximum number of retries of a call with many endpoints. All peers use it, so
// that they differ only in where attempts go. They make up to three attempts, whereas the simulated
// Murmuration client makes up to five.
const podRetries = 2

// Pods returns the strategies that balance over the pods of a service, in table order. The tuned
// ones are configured for a client that sends each pod few requests. With 100 members, 300 calls
// per second and ten pods, each member calls each pod once in 3 s; the defaults assume far more.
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

// path is the state of a call after its first failure. It is kept in Attempt.State.
type path struct {
	tried  uint64 // bit set of the hosts at which the call has failed
	resent int    // attempts that reached no host and were resent immediately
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

// untried reports whether the attempt's call has not failed at a host.
func untried(a *sim.Attempt, host int) bool {
	p := pathOf(a)
	return p == nil || p.tried&(1<<host) == 0
}

// turns selects the hosts of a service round-robin, starting at a random one.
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

func anyHost(int) bool { return true }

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

// outlying returns the success rate below which a host is an outlier: the mean minus stdevs
// standard deviations.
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

// roundRobin selects pods in turn and keeps no state about them. A failed call is retried at two
// other pods, with the delays of backoff. It resembles a load balancer that passes failures to the
// next upstream.
type roundRobin struct {
	turns turns
	rand  *rand.Rand
}

func newRoundRobin(_ time.Duration, e sim.Env) sim.Client { return &roundRobin{newTurns(&e), e.Rand} }

func (c *roundRobin) Admit(_ time.Duration, a *sim.Attempt) bool {
	host, ok := c.turns.next(func(host int) bool { return untried(a, host) })
	if !ok {
		host, ok = c.turns.next(anyHost)
	}
	a.Endpoint = host
	return ok
}

func (c *roundRobin) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (c *roundRobin) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	failed(a)
	return fullJitter(c.rand, a.N), a.N <= podRetries
}

// envoyTuned ejects a pod after two consecutive failures, or if half of at least five requests in
// 10 s fail. Up to half of the pods may be ejected.
var envoyTuned = envoyRules{interval: envoyInterval, consecutive: 2, maxEjected: 50, rateVolume: 100, failPercent: 50, failVolume: 5}

// newEnvoyPods returns an Envoy whose hosts are pods of one priority. Its balancer is either round
// robin, the default, or least request, which picks the less busy of two random hosts
// (upstream/load_balancer_impl.cc and the extension load_balancing_policies/least_request). Retries
// skip hosts at which the call has failed, by the predicate previous_hosts, as Istio configures it.
func newEnvoyPods(r envoyRules, leastRequest bool) func(time.Duration, sim.Env) sim.Client {
	return func(now time.Duration, e sim.Env) sim.Client {
		c := startEnvoy(now, e, r)
		inTurn := newTurns(&c.env)
		c.maxRetries = podRetries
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
