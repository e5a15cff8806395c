package balancer

import (
	"math/bits"
	"time"
)

// This file decides whether an endpoint is too slow to keep its affinity keys. An endpoint with
// a cold cache is slow too, but only its keys can warm it. It can lose keys as a slow one does, and
// gets them back as its cache fills.

const (
	// An endpoint loses its keys while its recent latency is above slowFactor times its siblings'. A
	// few cache misses in a row must not reach that, because moving keys causes more misses.
	slowFactor = 3

	// lowRateGap is the time between a member's calls to an endpoint from which its recent latency
	// decays too much between them to reach slowFactor.
	lowRateGap = 250 * time.Millisecond

	// At such a rate an endpoint is slow if its median latency is above slowTailFactor times its
	// siblings' tail latency, and its recent latency above stillSlowFactor times theirs.
	slowTailFactor  = 2
	stillSlowFactor = 1.1
)

// slowerThanSiblings reports whether an endpoint's recent latency is far above that of the others
// in set. Without calls it decays towards theirs, so the keys return by themselves.
func slowerThanSiblings(v View, set uint64, endpoint int) bool {
	return exceedsSiblings(v, set, endpoint, v.RecentLatency(endpoint)/slowFactor, v.RecentLatency)
}

// slowAtLowRate is slowerThanSiblings for a member that makes few calls, and so has to use the
// median. A large fleet of such members would otherwise overload a slow endpoint.
func slowAtLowRate(v KeyedView, set uint64, endpoint int) bool {
	gap := func(i int) float64 { return v.SuccessGap(i).Seconds() }
	if exceedsSiblings(v, set, endpoint, lowRateGap.Seconds(), gap) {
		return false // The calls are frequent enough for the recent latency.
	}
	tail := func(i int) float64 { return v.TailLatency(i).Seconds() }
	if !exceedsSiblings(v, set, endpoint, v.Latency(endpoint).Seconds()/slowTailFactor, tail) {
		return false // Its cache may be cold: the siblings take as long for their own misses.
	}
	// The median needs thousands of calls to show a recovery.
	return exceedsSiblings(v, set, endpoint, v.RecentLatency(endpoint)/stillSlowFactor, v.RecentLatency)
}

// exceedsSiblings reports whether value is above the mean of a figure at the endpoint's siblings in
// set. A figure of 0 is unknown, and the result is false if all are.
func exceedsSiblings(v View, set uint64, endpoint int, value float64, figureOf func(endpoint int) float64) bool {
	var sum, n float64
	for set &^= 1 << endpoint; set != 0; set &= set - 1 {
		i := bits.TrailingZeros64(set)
		figure := figureOf(i)
		if figure == 0 {
			continue
		}
		if returnsMoreErrors(v, i, endpoint) {
			continue // It is fast because errors take less time.
		}
		sum += figure
		n++
	}
	return n > 0 && value > sum/n
}
