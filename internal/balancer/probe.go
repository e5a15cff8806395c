package balancer

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	// probeEjectedShare is the ejected share from which an endpoint's remaining first
	// attempts count as probes.
	probeEjectedShare = model.AdmitAll / 4 * 3

	probeTimeoutFactor     = 10                    // as a multiple of the siblings' latency
	minProbeTimeout        = 50 * time.Millisecond // shortest probe timeout
	probeTimeoutAgeDivisor = 100                   // at least the ejection's age divided by this
)

// ProbeTimeout returns the timeout for a probe of an ejected endpoint. It is well above what the
// siblings need, but short enough that the caller barely notices if the endpoint still hangs. limit
// is the timeout of other attempts, or 0 if there is none. The timeout grows with the age of the
// ejection, so that an endpoint that is slower than its siblings, or has to warm up, can still
// recover.
func (t *Table) ProbeTimeout(v View, endpoint int, limit time.Duration) time.Duration {
	usual := time.Duration(0)
	for _, i := range t.preferred {
		if i == endpoint || v.EjectedShare(i) > 0 {
			continue
		}
		usual = max(usual, v.Latency(i))
		if returnsMoreErrors(v, i, endpoint) { // Errors take less time than a response.
			usual = max(usual, v.Latency(endpoint))
		}
	}
	if usual == 0 {
		return limit
	}
	d := max(probeTimeoutFactor*usual, minProbeTimeout, v.EjectedFor(endpoint)/probeTimeoutAgeDivisor)
	if limit > 0 {
		d = min(d, limit)
	}
	return d
}

// The time between two free probes is a tenth of the age of the ejection, within these bounds. It is longer in a
// fleet of more than freeProbeCallers, so that their rate does not grow with its size.
const (
	minFreeProbeInterval = time.Second
	maxFreeProbeInterval = 5 * time.Second
	freeProbeAgeDivisor  = 10
	freeProbeCallers     = 4
)

// FreeProbes paces the probes of an ejected endpoint that should not cost their calls. It is safe for concurrent use.
type FreeProbes struct{ last atomic.Int64 }

// Due reports whether a call may be such a probe now. callers is the number of replicas that call the service.
func (p *FreeProbes) Due(now, ejectedFor time.Duration, callers int) bool {
	interval := min(max(ejectedFor/freeProbeAgeDivisor, minFreeProbeInterval), maxFreeProbeInterval)
	interval *= time.Duration(max(callers/freeProbeCallers, 1))
	return min(now-time.Duration(p.last.Load()), ejectedFor) >= interval
}

// Take starts a new interval. Of the concurrent calls that have found a probe due, it returns true for one.
func (p *FreeProbes) Take(now time.Duration) bool {
	return now-time.Duration(p.last.Swap(int64(now))) >= minFreeProbeInterval
}

// earlyProbeInterval is the shortest time between two early probes by a member. It limits the load
// on dead endpoints, however many calls and endpoints there are.
const earlyProbeInterval = 250 * time.Millisecond

// EarlyProbeLimiter limits the rate of a member's early probes; see rule 5. It is safe for
// concurrent use.
type EarlyProbeLimiter struct{ last atomic.Int64 }

// Begin sets the time from which the first early probe has to wait.
func (r *EarlyProbeLimiter) Begin(now time.Duration) { r.last.Store(int64(now)) }

// Due reports whether a call may be an early probe now. If so, it starts a new interval.
func (r *EarlyProbeLimiter) Due(now time.Duration) bool {
	last := r.last.Load()
	return now-time.Duration(last) >= earlyProbeInterval && r.last.CompareAndSwap(last, int64(now))
}
