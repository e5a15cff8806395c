package peers

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// accrual holds the settings of Linkerd's failure accrual.
type accrual struct {
	failures          int // consecutive
	shortest, longest time.Duration
}

// The defaults of the annotations balancer.linkerd.io/failure-accrual-consecutive-..., and settings
// for a client with few requests.
var (
	linkerdDefaults = accrual{7, time.Second, time.Minute}
	linkerdTuned    = accrual{2, 5 * time.Second, time.Minute}
)

const (
	linkerdJitter     = .5 // maximum fraction that is added to a penalty
	linkerdRTT        = 30 * time.Millisecond
	linkerdDecay      = 10 * time.Second
	linkerdBackoff    = 25 * time.Millisecond
	linkerdMaxBackoff = 250 * time.Millisecond
)

// linkerd models the load balancer and circuit breaking of Linkerd's proxy: the reference page
// "Circuit Breaking", linkerd2-proxy's proxy/balance/src/pool/p2c.rs and
// app/outbound/src/http/breaker/consecutive_failures.rs, and tower's load/peak_ewma.rs.
//
// A request goes to the cheaper of two different random pods. The cost is the peak EWMA of the
// latency, which follows a rise immediately and a fall within 10 s, times the in-flight requests
// plus one. Failure accrual, which needs an annotation on the service, ejects a pod after 7
// consecutive failures, initially for 1 s. A single request then probes the pod. A success restores
// it; a failure doubles the penalty, up to a minute, plus up to 50 % jitter.
//
// Retries follow the annotation retry.linkerd.io/http, with a limit of podRetries instead of 1.
// They pass through the balancer again after an initial delay of 25 to 50 ms, and have no budget. A
// pod that refuses connections is not ready, and is redialled after 100 to 500 ms.
//
// Not modelled: the queue in which requests wait up to 3 s if no pod is ready. Here they fail
// immediately instead of after that time.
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

	failures int           // consecutive
	penalty  time.Duration // the latest penalty; 0 while the pod is in service
	until    time.Duration // end of the penalty
	probing  bool          // the probe is in flight
}

func newLinkerd(r accrual) func(time.Duration, sim.Env) sim.Client {
	return func(now time.Duration, e sim.Env) sim.Client {
		return &linkerd{
			env: e, rand: e.Rand, rules: r, pods: make([]linkerdPod, e.Endpoints),
			links: links{first: 100 * time.Millisecond, longest: 500 * time.Millisecond, factor: 2, jitter: .1, rand: e.Rand, hosts: make([]link, e.Endpoints)},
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

// observe adds a latency to the average. Reading the average adds 0, so that it decays while there
// are no requests.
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
	case now < p.until: // Responses to earlier requests do not count.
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
	if resendUnreached(a) {
		return 0, true
	}
	n := number(a)
	return time.Duration(float64(min(linkerdBackoff<<(n-1), linkerdMaxBackoff)) * (1 + c.rand.Float64())), n <= podRetries
}

// Ejects implements sim.Ejector.
func (c *linkerd) Ejects(pod int) bool { return c.pods[pod].penalty > 0 }
