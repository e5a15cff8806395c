package balancer

import (
	"math"
	"math/bits"

	"github.com/murmuration-go/murmuration/inspect"
)

// roundsPerOffset is the number of rounds after which the round robin starts at another endpoint.
// Otherwise, if every third call is expensive, one of three endpoints would get all of those.
const roundsPerOffset = 8

// first returns the preferred endpoint that was drawn for a first attempt, and the one that gets
// it. See "Load balancing" in the package comment.
func (t *Table) first(v View) (drawn, at int) {
	switch n := uint32(len(t.preferred)); {
	case n == 1:
		return t.preferred[0], t.preferred[0]
	case t.even:
		k := v.RoundRobin()
		offset := k / (roundsPerOffset * n) * 0x9e3779b9 >> 16 // a pseudo-random offset
		drawn = t.preferred[(k+offset)%n]
	default:
		drawn = t.draw(v, t.preferredSet, t.totalWeight(t.preferredSet))
	}
	return drawn, t.bestOfTwo(v, t.preferredSet, drawn)
}

// choose returns one of the endpoints in set, which must be equally near.
func (t *Table) choose(v View, set uint64) int {
	if set&(set-1) == 0 {
		return bits.TrailingZeros64(set)
	}
	return t.bestOfTwo(v, set, t.draw(v, set, t.totalWeight(set)))
}

// bestOfTwo returns the endpoint one, which was drawn from set, or a less busy endpoint of set. It
// also applies ejection.
func (t *Table) bestOfTwo(v View, set uint64, one int) int {
	sum := t.totalWeight(set)
	if ejected := v.EjectedShare(one); ejected > 0 {
		if v.Rand() >= ejected.Float() {
			return one // a probe of the ejected endpoint
		}
		if set = notEjected(v, set); set == 0 {
			return one
		}
		sum = t.totalWeight(set)
		if one = t.draw(v, set, sum); set&(set-1) == 0 {
			return one
		}
	}
	other := t.lessBusy(v, set, one, sum)
	if other != one && returnsMoreErrors(v, other, one) {
		return one // The other endpoint is less busy because errors take less time.
	}
	return other
}

// returnsMoreErrors reports whether a is known to have a clearly higher share of errors than b.
func returnsMoreErrors(v View, a, b int) bool {
	ofA, _ := v.ErrorShare(a)
	ofB, known := v.ErrorShare(b)
	return known && ofA > ofB+errorShareMargin
}

// errorShareMargin is the difference between two shares of errors that chance rarely explains.
const errorShareMargin = .25

// lessBusy returns one, or an endpoint of set that is likely to respond sooner. sum is the total weight of set.
func (t *Table) lessBusy(v View, set uint64, one int, sum float64) int {
	other := t.drawOther(v, set, one)
	chance := moveProbability(t.load(v, one), t.load(v, other), sum)
	if chance <= 0 || !takesMovedCalls(v, other) {
		return one
	}
	if v.Rand() < chance {
		return other
	}
	return one
}

// takesMovedCalls reports whether an endpoint is healthy enough to get calls that were drawn for another.
func takesMovedCalls(v View, endpoint int) bool {
	return v.Clean(endpoint) && v.EjectedShare(endpoint) == 0 && v.Retries(endpoint) == inspect.RetryAll
}

// notEjected returns the endpoints in set that are not ejected.
func notEjected(v View, set uint64) (rest uint64) {
	for ; set != 0; set &= set - 1 {
		if i := bits.TrailingZeros64(set); v.EjectedShare(i) == 0 {
			rest |= 1 << i
		}
	}
	return rest
}

// load describes how busy an endpoint is.
type load struct {
	inFlight float64 // attempts in flight
	latency  float64 // recent latency; 0 if unknown
	weight   float64
}

func (t *Table) load(v View, endpoint int) load {
	return load{float64(v.InFlight(endpoint)), v.RecentLatency(endpoint), t.weights[endpoint]}
}

// decisiveMargin is the relative difference in expected latency at which the faster of two drawn
// endpoints always gets the attempt.
const decisiveMargin = .25

// moveProbability returns the probability that an attempt moves from the endpoint drawn first to
// the second one. sum is the total weight of the endpoints that could be drawn.
//
// Between equally fast endpoints, as many attempts must move one way as the other. With equal
// weights they do, whatever the rule. With different weights, the in-flight counts are on average
// proportional to the weights, so the difference d averages 0, and the probability is proportional
// to d. The last factor corrects for the second draw leaving out the first endpoint: a light
// endpoint follows a heavy one more often than the reverse. The square root scales d to about its
// standard deviation, so that chance alone rarely reaches a probability of 1, but a slow endpoint
// soon does.
func moveProbability(one, other load, sum float64) float64 {
	if one.latency == 0 || other.latency == 0 {
		one.latency, other.latency = 1, 1
	}
	if one.weight == other.weight {
		return (one.latency*(one.inFlight+1)/(other.latency*(other.inFlight+1)) - 1) / decisiveMargin
	}
	d := 2 * (one.latency*one.inFlight*other.weight - other.latency*other.inFlight*one.weight) / (one.latency + other.latency)
	if d <= 0 {
		return 0
	}
	return d / (math.Sqrt(one.inFlight+other.inFlight) * max(one.weight, other.weight)) * (sum - one.weight) / (sum - min(one.weight, other.weight))
}

// totalWeight returns the sum of the weights of the endpoints in set.
func (t *Table) totalWeight(set uint64) (sum float64) {
	if set == t.preferredSet {
		return t.sums[len(t.sums)-1]
	}
	for ; set != 0; set &= set - 1 {
		sum += t.weights[bits.TrailingZeros64(set)]
	}
	return sum
}

// draw returns an endpoint of set at random by weight. sum is the total weight of set.
func (t *Table) draw(v View, set uint64, sum float64) int {
	if set&(set-1) == 0 {
		return bits.TrailingZeros64(set)
	}
	x := v.Rand() * sum
	if set == t.preferredSet {
		return t.at(x)
	}
	for ; set&(set-1) != 0; set &= set - 1 {
		if x -= t.weights[bits.TrailingZeros64(set)]; x < 0 {
			break
		}
	}
	return bits.TrailingZeros64(set)
}

// drawOther is like draw, but excludes the endpoint one.
func (t *Table) drawOther(v View, set uint64, one int) int {
	if set != t.preferredSet || len(t.preferred) == 2 {
		set &^= 1 << one
		return t.draw(v, set, t.totalWeight(set))
	}
	k, weight := bits.OnesCount64(set&(1<<one-1)), t.weights[one]
	x := v.Rand() * (t.sums[len(t.sums)-1] - weight)
	if x >= t.sums[k]-weight {
		x += weight
	}
	return t.at(x)
}

// at returns the preferred endpoint at the cumulative weight x. It takes constant time, unless the
// weights differ a lot.
func (t *Table) at(x float64) int {
	n := len(t.preferred)
	k := max(min(int(x/t.sums[n-1]*float64(n)), n-1), 0) // exact if all weights are equal
	for k > 0 && x < t.sums[k-1] {
		k--
	}
	for k < n-1 && x >= t.sums[k] {
		k++
	}
	return t.preferred[k]
}
