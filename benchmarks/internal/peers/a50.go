package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// a50Rules are the settings of gRPC's outlier detection that differ between strategies.
type a50Rules struct {
	interval    time.Duration
	maxEjected  int // percent of the hosts
	rateVolume  int // minimum requests per interval for the success-rate rule
	failPercent int // failure percentage above which a host is ejected
	failVolume  int // minimum requests per interval for the failure-percentage rule
}

// The defaults of gRFC A50, and settings for a client with few requests.
var (
	a50Defaults = a50Rules{interval: 10 * time.Second, maxEjected: 10, rateVolume: 100, failPercent: 85, failVolume: 50}
	a50Tuned    = a50Rules{interval: 5 * time.Second, maxEjected: 50, rateVolume: 100, failPercent: 40, failVolume: 2}
)

const (
	a50BaseEjection = 30 * time.Second
	a50MaxEjection  = 300 * time.Second
	a50Stdevs       = 1.9
	a50MinHosts     = 5 // with enough requests
)

// a50 models gRPC's outlier detection over round robin, following gRFC A50 ("gRPC xDS Outlier
// Detection Support", grpc/proposal) as grpc-go implements it in
// internal/xds/balancer/outlierdetection. Both algorithms are enabled; in gRPC each is off unless
// the config names it. A call has up to podRetries retries, with the backoff of the type grpc. The
// optional retry throttling is off, because the values of A6's example would stop retries
// permanently when one of ten hosts fails.
//
// Each sweep examines the requests of the last interval. A host is ejected if its success rate is
// 1.9 standard deviations below the mean of at least 5 hosts with 100 requests each, or if more
// than 85 % of at least 50 requests failed, again given 5 such hosts. An ejection lasts 30 s times
// the host's ejection count, at most 300 s. The count falls by one in each interval in which the
// host is not ejected. Ejections stop once 10 % of the hosts are ejected.
//
// A host that refuses connections leaves the rotation until a connection succeeds. Redials follow
// the "GRPC Connection Backoff Protocol": 1 s times 1.6, at most 120 s, with ±20 % jitter. A
// request that was not sent goes to the next host immediately.
type a50 struct {
	env     sim.Env
	rules   a50Rules
	rand    *rand.Rand
	turns   turns
	links   links
	hosts   []a50Host
	ejected int
	sweepAt time.Duration
}

type a50Host struct {
	seen      tally // in this interval
	ejections int   // multiplier of the next ejection time
	ejected   bool
	ejectedAt time.Duration
}

func newA50(r a50Rules) func(time.Duration, sim.Env) sim.Client {
	return func(now time.Duration, e sim.Env) sim.Client {
		c := &a50{env: e, rules: r, rand: e.Rand, hosts: make([]a50Host, e.Endpoints)}
		c.turns = newTurns(&c.env)
		c.links = links{first: time.Second, longest: 2 * time.Minute, factor: 1.6, jitter: .2, rand: e.Rand, hosts: make([]link, e.Endpoints)}
		c.sweepAt = now + time.Duration(e.Rand.Int64N(int64(r.interval)))
		return c
	}
}

func (c *a50) Admit(now time.Duration, a *sim.Attempt) (ok bool) {
	c.sweeps(now)
	a.Endpoint, ok = c.turns.next(func(host int) bool { return !c.hosts[host].ejected && c.links.up(now, host) })
	return ok
}

func (c *a50) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	c.sweeps(now)
	c.links.ended(now, a)
	if a.Unreached {
		return
	}
	c.hosts[a.Endpoint].seen.add(o)
}

func (c *a50) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if resendUnreached(a) {
		return 0, true
	}
	n := number(a)
	return grpcWait(c.rand, n), n <= podRetries
}

// Ejects implements sim.Ejector.
func (c *a50) Ejects(host int) bool { return c.hosts[host].ejected }

// sweeps runs the sweeps that are due by now.
func (c *a50) sweeps(now time.Duration) {
	for ; c.sweepAt <= now; c.sweepAt += c.rules.interval {
		listed := c.discover()
		c.bySuccessRate(listed)
		c.byFailures(listed)
		for i := range c.hosts {
			h := &c.hosts[i]
			h.seen = tally{}
			switch {
			case !h.ejected:
				h.ejections = max(h.ejections-1, 0)
			case c.sweepAt > h.ejectedAt+min(time.Duration(h.ejections)*a50BaseEjection, a50MaxEjection):
				h.ejected = false
				c.ejected--
			}
		}
	}
}

// discover resets the hosts that discovery no longer lists, and returns the number of listed hosts.
func (c *a50) discover() (listed int) {
	for i := range c.hosts {
		if c.env.Listed(i) {
			listed++
			continue
		}
		if c.hosts[i].ejected {
			c.ejected--
		}
		c.hosts[i] = a50Host{}
	}
	return listed
}

// withVolume returns the hosts that had at least this many requests in the last interval.
func (c *a50) withVolume(requests int) (l []*a50Host) {
	for i := range c.hosts {
		if h := &c.hosts[i]; h.seen.all >= requests {
			l = append(l, h)
		}
	}
	return l
}

func (c *a50) bySuccessRate(listed int) {
	l := c.withVolume(c.rules.rateVolume)
	if len(l) < a50MinHosts {
		return
	}
	var rates []float64
	for _, h := range l {
		rates = append(rates, h.seen.rate())
	}
	least := outlying(rates, a50Stdevs)
	for i, h := range l {
		if rates[i] < least {
			c.eject(h, listed)
		}
	}
}

func (c *a50) byFailures(listed int) {
	l := c.withVolume(c.rules.failVolume)
	if len(l) < a50MinHosts {
		return
	}
	for _, h := range l {
		if 100*(1-h.seen.rate()) > float64(c.rules.failPercent) {
			c.eject(h, listed)
		}
	}
}

func (c *a50) eject(h *a50Host, listed int) {
	if 100*c.ejected >= c.rules.maxEjected*listed {
		return
	}
	if !h.ejected {
		c.ejected++
	}
	h.ejected, h.ejectedAt = true, c.sweepAt
	h.ejections++
}
