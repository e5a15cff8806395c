package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Zoned returns the strategies with which zone failover is compared, in table order. Besides those
// from All, it has the two that applications most often implement themselves.
func Zoned() []sim.Strategy {
	return []sim.Strategy{
		sim.NoRetries(),
		{Name: "breaker elsewhere", New: newBreakerElsewhere},
		{Name: "failsafe", New: newFailsafe},
		{Name: "envoy outlier", New: newEnvoy},
		{Name: "retry elsewhere", New: newRetryElsewhere},
	}
}

// nearest returns the i-th nearest endpoint that a member's discovery lists: the preferred one,
// then the others in turn, and then the preferred one again.
func nearest(e *sim.Env, i int) int {
	for at := e.Preferred; ; at = (at + 1) % e.Endpoints {
		if !e.Listed(at) {
			continue
		}
		if i == 0 {
			return at
		}
		i--
	}
}

// breakerElsewhere has a circuit breaker per endpoint, and uses the next endpoint while one is
// open. That is how client-side failover between two regions is usually built (AWS SDK multi-region
// clients, Polly's fallback around a breaker, or gobreaker by hand). The breakers are those of
// breaker10s. There are no retries, so only the breakers move traffic.
type breakerElsewhere struct {
	env      sim.Env
	breakers []sim.Client // breaker10s, by endpoint
}

func newBreakerElsewhere(now time.Duration, e sim.Env) sim.Client {
	c := &breakerElsewhere{env: e}
	for range e.Endpoints {
		c.breakers = append(c.breakers, newBreaker10s(now, e))
	}
	return c
}

func (c *breakerElsewhere) Admit(now time.Duration, a *sim.Attempt) bool {
	for i := range c.breakers {
		if at := nearest(&c.env, i); c.breakers[at].Admit(now, a) {
			a.Endpoint = at
			return true
		}
	}
	return false
}

func (c *breakerElsewhere) End(now time.Duration, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	c.breakers[a.Endpoint].End(now, a, o, took)
}

func (c *breakerElsewhere) Retry(time.Duration, *sim.Attempt, sim.Outcome) (time.Duration, bool) {
	return 0, false
}

// retryElsewhere retries every failure at the next endpoint, with full jitter and no budget. It
// resembles gRPC's pick_first over several addresses with a retry policy, and the "next upstream"
// of most load balancers.
type retryElsewhere struct {
	env  sim.Env
	rand *rand.Rand
}

func newRetryElsewhere(_ time.Duration, e sim.Env) sim.Client { return &retryElsewhere{e, e.Rand} }

func (c *retryElsewhere) Admit(_ time.Duration, a *sim.Attempt) bool {
	a.Endpoint = nearest(&c.env, a.N-1)
	return true
}

func (c *retryElsewhere) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (c *retryElsewhere) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if a.N > MaxRetries {
		return 0, false
	}
	return fullJitter(c.rand, a.N), true
}
