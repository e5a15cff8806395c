package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Envoy's defaults.
const (
	envoyBaseEjection = 30 * time.Second
	envoyMaxEjection  = 300 * time.Second
	envoyPanic        = 50 // percentage of healthy hosts below which health is ignored
	envoyBudget       = 20 // percent of the requests in flight
	envoyMinRetries   = 3  // concurrent retries that are always allowed
	envoyBackoff      = 25 * time.Millisecond
	envoyMaxBackoff   = 10 * envoyBackoff
	envoyInterval     = 10 * time.Second
	envoyStdevs       = 1.9
	envoyMinHosts     = 5 // with enough requests, for statistics
)

// envoyRules are the settings of Envoy's outlier detection that differ between strategies.
type envoyRules struct {
	interval    time.Duration
	consecutive int // consecutive failures that eject a host
	maxEjected  int // percent of the hosts
	rateVolume  int // minimum requests per interval for the success-rate rule
	failPercent int // failure percentage that ejects a host; 0 disables the rule
	failVolume  int // minimum requests per interval for the failure-percentage rule
}

var envoyDefaults = envoyRules{interval: envoyInterval, consecutive: 5, maxEjected: 10, rateVolume: 100, failVolume: 50}

// envoy models Envoy's outlier detection and retries: upstream/outlier_detection_impl.cc,
// upstream/resource_manager_impl.h, router/retry_state_impl.cc, common/backoff_strategy.cc, and the
// protos cluster/v3/outlier_detection and circuit_breaker. All values are defaults, except for
// three that are listed below.
//
// Five consecutive failures eject a host for 30 s times its recent ejection count, at most 300 s,
// without jitter. A sweep every 10 s returns hosts to service, and lowers the count of each host
// that has stayed in service. It also ejects hosts whose success rate is 1.9 standard deviations
// below the mean, if 5 hosts had 100 requests each. At most 10 % of the hosts are ejected at once,
// but one always may be. If fewer than 50 % are healthy, Envoy enters panic mode and uses all.
// Retries in backoff or in flight are limited to 20 % of the in-flight requests, or 3 if that is
// more. Delays are random, with a maximum that doubles from 25 ms to 250 ms.
//
// With one endpoint, only the retry budget has an effect: the host is ejected, and panic mode sends
// it all traffic anyway. Outlier detection only chooses among hosts and cannot shed load.
//
// With several endpoints, the member's preferred one has priority 0 and the others have priority 1,
// as in Istio's locality failover. The preferred endpoint gets all traffic unless it is ejected.
// Envoy evaluates panic mode per priority, which is equivalent here because at most one host or a
// tenth of them is ejected. A simulated endpoint is a whole zone in one host. In a zone with many
// hosts, at most 10 % would be ejected and little traffic would move; with a higher percentage it
// would move as it does here.
//
// The three changes are these. num_retries is 3 instead of 1, like the other strategies. The
// optional retry budget is enabled with its defaults; without it, at most 3 retries run at once.
// always_eject_one_host is enabled, which was the behaviour before the option appeared in 1.31;
// without it, nothing is ejected among fewer than ten hosts.
//
// Not modelled: active health checks, which need a dedicated endpoint, and the limits of 1,024
// requests and connections, which no member reaches in the scenarios. The attempt that has just
// failed does not count as in flight for the budget. In Envoy it counts after an error but not
// after a timeout, which is worth a fifth of a retry.
type envoy struct {
	env        sim.Env
	rand       *rand.Rand
	rules      envoyRules
	choose     func(*sim.Attempt) int // selects the host of an attempt
	maxRetries int                    // per call
	hosts      []envoyHost
	size       int // hosts that are listed
	ejected    int
	sweepAt    time.Duration // the next sweep
	turn       int           // last host of the round robin

	inFlight int // attempts
	retries  int // waiting or in flight
}

type envoyHost struct {
	inFlight  int
	failures  int // consecutive
	ejections int // recent
	ejected   bool
	ejectedAt time.Duration
	returned  bool
	returnAt  time.Duration
	seen      tally // in this interval
}

// newEnvoy starts the sweeps at a random phase, because processes start at different times.
func newEnvoy(now time.Duration, e sim.Env) sim.Client {
	c := startEnvoy(now, e, envoyDefaults)
	c.choose, c.maxRetries = c.byPriority, MaxRetries
	return c
}

func startEnvoy(now time.Duration, e sim.Env, r envoyRules) *envoy {
	return &envoy{
		env: e, rand: e.Rand, rules: r, hosts: make([]envoyHost, e.Endpoints),
		sweepAt: now + time.Duration(e.Rand.Int64N(int64(r.interval))),
	}
}

func (c *envoy) Admit(now time.Duration, a *sim.Attempt) bool {
	c.discover()
	c.sweeps(now)
	a.Endpoint = c.choose(a)
	c.inFlight++
	c.hosts[a.Endpoint].inFlight++
	return true
}

func (c *envoy) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	c.discover()
	c.sweeps(now)
	c.inFlight--
	if a.N > 1 {
		c.retries--
	}
	h := &c.hosts[a.Endpoint]
	h.inFlight--
	h.seen.add(o)
	if o == sim.OK {
		h.failures = 0
		return
	}
	// The test is for equality, as in Envoy: further failures of an ejected host have no effect.
	if h.failures++; h.failures == c.rules.consecutive && !h.ejected {
		c.eject(now, h)
		h.failures = 0
	}
}

func (c *envoy) Retry(now time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	failed(a)
	if a.N > c.maxRetries || c.retries >= max(c.inFlight*envoyBudget/100, envoyMinRetries) {
		return 0, false
	}
	wait := time.Duration(c.rand.Int64N(int64(min(envoyBackoff<<(a.N-1), envoyMaxBackoff))))
	if a.Until == 0 || now+wait < a.Until { // Otherwise the caller gives up first, and the retry is not sent.
		c.retries++
	}
	return wait, true
}

// byPriority returns the preferred endpoint unless it is ejected, and otherwise the others in turn.
func (c *envoy) byPriority(*sim.Attempt) int {
	preferred := nearest(&c.env, 0)
	if !c.hosts[preferred].ejected || c.panics() {
		return preferred
	}
	for range c.hosts {
		c.turn = (c.turn + 1) % len(c.hosts)
		if !c.hosts[c.turn].ejected && c.env.Listed(c.turn) {
			return c.turn
		}
	}
	return preferred // nothing else is listed
}

// panics reports whether so few hosts are healthy that all are used.
func (c *envoy) panics() bool { return 100*(c.size-c.ejected) < envoyPanic*c.size }

// discover resets the state of hosts that discovery no longer lists.
func (c *envoy) discover() {
	c.size = 0
	for i := range c.hosts {
		h := &c.hosts[i]
		if c.env.Listed(i) {
			c.size++
			continue
		}
		if h.ejected {
			c.ejected--
		}
		*h = envoyHost{inFlight: h.inFlight}
	}
}

// eject ejects a host, unless the maximum number is already ejected.
func (c *envoy) eject(now time.Duration, h *envoyHost) {
	if c.ejected > 0 && 100*(c.ejected+1) > c.rules.maxEjected*c.size {
		return
	}
	c.ejected++
	h.ejected, h.ejectedAt = true, now
	if time.Duration(h.ejections)*envoyBaseEjection < envoyMaxEjection+envoyBaseEjection {
		h.ejections++
	}
}

// sweeps runs the sweeps that are due by now. Running them lazily does not change the result.
func (c *envoy) sweeps(now time.Duration) {
	for ; c.sweepAt <= now; c.sweepAt += c.rules.interval {
		for i := range c.hosts {
			h := &c.hosts[i]
			if h.ejected && c.sweepAt-h.ejectedAt >= min(time.Duration(h.ejections)*envoyBaseEjection, envoyMaxEjection) {
				c.ejected--
				h.ejected, h.failures = false, 0
				h.returned, h.returnAt = true, c.sweepAt
			}
		}
		c.judge()
		for i := range c.hosts {
			h := &c.hosts[i]
			h.seen = tally{}
			if !h.ejected && h.returned && c.sweepAt-h.returnAt >= c.rules.interval && h.ejections > 0 {
				h.ejections--
			}
		}
	}
}

// judge ejects the outliers of the last interval.
func (c *envoy) judge() {
	var rated, counted []*envoyHost
	var rates []float64
	for i := range c.hosts {
		h := &c.hosts[i]
		if h.ejected || h.seen.all == 0 {
			continue
		}
		if h.seen.all >= c.rules.rateVolume {
			rated, rates = append(rated, h), append(rates, h.seen.rate())
		}
		if h.seen.all >= c.rules.failVolume {
			counted = append(counted, h)
		}
	}
	if len(rated) >= envoyMinHosts {
		least := outlying(rates, envoyStdevs)
		for i, h := range rated {
			if rates[i] < least {
				c.eject(c.sweepAt, h)
			}
		}
	}
	if c.rules.failPercent > 0 && len(counted) >= envoyMinHosts {
		for _, h := range counted {
			if !h.ejected && 100*(1-h.seen.rate()) >= float64(c.rules.failPercent) {
				c.eject(c.sweepAt, h)
			}
		}
	}
}
