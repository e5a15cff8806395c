package peers

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// accrual are the settings of Linkerd's failure accrual.
type accrual struct {
	failures          int // in a row
	shortest, longest time.Duration
}

// The defaults of the annotations balancer.linkerd.io/failure-accrual-consecutive-..., and
// what suits a client with few requests.
var (
	linkerdDefaults = accrual{7, time.Second, time.Minute}
	linkerdTuned    = accrual{2, 5 * time.Second, time.Minute}
)

const (
	linkerdJitter     = .5 // of a penalty, at most, on top of it
	linkerdRTT        = 30 * time.Millisecond
	linkerdDecay      = 10 * time.Second
	linkerdBackoff    = 25 * time.Millisecond
	linkerdMaxBackoff = 250 * time.Millisecond
)

// linkerd is the balancer of Linkerd's proxy with its circuit breaking: the reference page
// "Circuit Breaking", linkerd2-proxy's proxy/balance/src/pool/p2c.rs and
// app/outbound/src/http/breaker/consecutive_failures.rs, and tower's load/peak_ewma.rs.
//
// Of two different pods drawn at random the one with the lower cost gets the request:
// the moving average of its latency, which follows a rise at once and a fall within 10 s,
// times one more than the requests in flight. Failure accrual, which is off unless a
// service has the annotation, shuts a pod out after 7 failures in a row, for a second at
// first. Then a single request may try it: after a success the pod is back, after a failure
// it is shut out for twice as long, up to a minute, and up to half of that more by chance.
//
// Retries are those of the annotation retry.linkerd.io/http, with a limit of podRetries
// for 1: they go through the balancer again, 25 ms later at first and up to as much
// more, and have no budget. A pod that accepts no connection is not ready, and is dialled
// again after 100 to 500 ms.
//
// Left out: the queue in which requests wait for up to 3 s if no pod is ready; they fail at
// once here, as they do there after that time.
type linkerd struct {
	env   sim.Env
	rand  *rand.Rand
	rules accrual
	links links
	pods  []linkerdPod
}

type linkerdPod struct {
	known    bool
	latency  float64 // seconds
	updated  time.Duration
	inFlight int

	failures int           // in a row
	penalty  time.Duration // the last one; 0 while the pod is in
	until    time.Duration // when it ends
	probing  bool          // the one request that may try the pod is under way
}

func newLinkerd(r accrual) func(time.Duration, sim.Env) sim.Client {
	return func(now time.Duration, e sim.Env) sim.Client {
		return &linkerd{
			env: e, rand: e.Rand, rules: r, pods: make([]linkerdPod, e.Endpoints),
			links: links{first: 100 * time.Millisecond, most: 500 * time.Millisecond, factor: 2, jitter: .1, rand: e.Rand, hosts: make([]link, e.Endpoints)},
		}
	}
}

func (c *linkerd) Admit(now time.Duration, a *sim.Attempt) bool {
	ready := fitting(nil, &c.env, func(i int) bool {
		p := &c.pods[i]
		return c.links.up(now, i) && (p.penalty == 0 || now >= p.until && !p.probing)
	})
	switch len(ready) {
	case 0:
		return false
	case 1:
		a.Endpoint = ready[0]
	default:
		i, j := c.rand.IntN(len(ready)), c.rand.IntN(len(ready)-1)
		if j >= i {
			j++
		}
		a.Endpoint = ready[i]
		if c.cost(now, ready[j]) < c.cost(now, ready[i]) {
			a.Endpoint = ready[j]
		}
	}
	p := &c.pods[a.Endpoint]
	p.inFlight++
	p.probing = p.penalty > 0
	return true
}

func (c *linkerd) cost(now time.Duration, pod int) float64 {
	p := &c.pods[pod]
	p.observe(now, 0)
	return p.latency * float64(p.inFlight+1)
}

// observe adds a latency to the average. Asking for the average adds 0, so that it falls
// while there are no requests.
func (p *linkerdPod) observe(now time.Duration, latency float64) {
	if !p.known {
		p.known, p.latency, p.updated = true, linkerdRTT.Seconds(), now
	}
	if latency > p.latency {
		p.latency = latency
	} else {
		stays := math.Exp(-float64(now-p.updated) / float64(linkerdDecay))
		p.latency = p.latency*stays + latency*(1-stays)
	}
	p.updated = now
}

func (c *linkerd) End(now time.Duration, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	p := &c.pods[a.Endpoint]
	p.inFlight--
	c.links.ended(now, a)
	if a.Unreached {
		p.probing = false
		return
	}
	p.observe(now, took.Seconds())
	switch {
	case p.penalty == 0 && o == sim.OK:
		p.failures = 0
	case p.penalty == 0:
		if p.failures++; p.failures == c.rules.failures {
			c.shut(now, p, c.rules.shortest)
		}
	case now < p.until: // answers to what was sent before do not count
	case o == sim.OK:
		p.failures, p.penalty, p.probing = 0, 0, false
	default:
		c.shut(now, p, min(2*p.penalty, c.rules.longest))
	}
}

func (c *linkerd) shut(now time.Duration, p *linkerdPod, penalty time.Duration) {
	p.penalty, p.probing = penalty, false
	p.until = now + time.Duration(float64(penalty)*(1+linkerdJitter*c.rand.Float64()))
}

func (c *linkerd) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if spare(a) {
		return 0, true
	}
	n := number(a)
	return time.Duration(float64(min(linkerdBackoff<<(n-1), linkerdMaxBackoff)) * (1 + c.rand.Float64())), n <= podRetries
}

// Ejects implements sim.Ejector.
func (c *linkerd) Ejects(pod int) bool { return c.pods[pod].penalty > 0 }
