package balancer

import (
	"math"
	"math/bits"
)

// This file chooses the endpoint for the first attempt of a call that has an affinity key.

const (
	// An endpoint gets at most keyedCallsFactor times its share of a member's recent keyed calls.
	// A bound on the attempts in flight alone, which is the usual form of bounded loads, lost in a
	// comparison: a member has so few of them that it both moved keys needlessly and missed hot keys.
	keyedCallsFactor = 1.25

	// An endpoint has at most inFlightFactor times as many of a member's attempts in flight as siblings of
	// the same weight, plus inFlightSlack. Its share of all attempts would be no bound for one of two.
	inFlightFactor = 2
	inFlightSlack  = 3

	// An endpoint loses its keys while its recent latency is above slowFactor times its siblings'. A
	// few cache misses in a row must not reach that, because moving keys causes more misses.
	slowFactor = 3
)

// KeyedView is the state that the choice for a call with an affinity key needs.
type KeyedView interface {
	View
	// NameHash returns the AffinityHash of the endpoint's name.
	NameHash(endpoint int) uint64
	// KeyedCalls returns the count of this member's recent keyed calls at the endpoint.
	KeyedCalls(endpoint int) *KeyedCalls
	// PeekInFlight is InFlight for an endpoint that is no candidate for the attempt.
	PeekInFlight(endpoint int) int
	// Excluded reports whether the endpoint gets no calls, not even probes.
	Excluded(endpoint int) bool
	// Overdue reports whether an attempt in flight is overdue, and the endpoint has responded neither
	// to it nor to a later one.
	Overdue(endpoint int) bool
}

// FirstFor is First for a call whose affinity key has the given AffinityHash. It ranks the
// preferred endpoints by weighted rendezvous hashing, and takes the first that is not ejected,
// overloaded, overdue or slow. If there is none, it chooses as First does. Pass the result to
// CountKeyed.
func (t *Table) FirstFor(v KeyedView, key uint64) Step {
	var scores [MaxEndpoints]float64
	var candidates uint64
	for _, i := range t.preferred {
		if !v.Excluded(i) {
			candidates |= 1 << i
			scores[i] = t.score(key, v.NameHash(i), i)
		}
	}
	// The bounds refer to the endpoints that share the load. Otherwise all of them would exceed
	// their share once a fifth of the endpoints is out.
	serving := notEjected(v, candidates)
	if serving == 0 {
		return t.First(v)
	}
	s := Step{Do: Send}
	for rank := 0; candidates != 0; rank++ {
		s.At = highest(&scores, candidates)
		candidates &^= 1 << s.At
		ejected := v.EjectedShare(s.At)
		if ejected > 0 && v.Rand() < ejected.Float() {
			if rank == 0 {
				s.Ejected = uint8(s.At + 1)
			}
			continue
		}
		if !t.takesKey(v, serving|1<<s.At, s.At) {
			continue
		}
		if ejected == 0 && slowerThanSiblings(v, serving, s.At, func(i int) float64 { return float64(v.Latency(i)) }) {
			// At a low call rate only the median shows this. It changes only with new calls, which
			// the usual choice still gives the endpoint.
			return t.First(v)
		}
		if ejected >= probeEjectedShare {
			s.For = EjectionProbe
		}
		return s
	}
	return t.First(v)
}

// score returns the rendezvous score of an endpoint for a key. Each endpoint has the highest score
// for a share of the keys that is proportional to its weight.
func (t *Table) score(key, name uint64, endpoint int) float64 {
	uniform := uniformHash(key, name)
	if t.even {
		return uniform // This gives the same order, and saves the logarithm.
	}
	return math.Log(uniform) / t.weights[endpoint]
}

// highest returns the endpoint in set that has the highest score.
func highest(scores *[MaxEndpoints]float64, set uint64) int {
	best := bits.TrailingZeros64(set)
	for ; set != 0; set &= set - 1 {
		if i := bits.TrailingZeros64(set); scores[i] > scores[best] {
			best = i
		}
	}
	return best
}

// takesKey reports whether an endpoint of set may get a keyed call, judging by its load and latency.
func (t *Table) takesKey(v KeyedView, set uint64, endpoint int) bool {
	share := t.weights[endpoint] / t.totalWeight(set)
	if exceedsKeyedCalls(v, set, endpoint, share) {
		return false
	}
	if exceedsInFlight(v, set, endpoint, share) {
		return false
	}
	if v.Overdue(endpoint) {
		return false // It may hang. Calls without a key avoid it too, for its attempts in flight.
	}
	return !slowerThanSiblings(v, set, endpoint, v.RecentLatency)
}

// exceedsKeyedCalls reports whether an endpoint has had too many of the recent keyed calls to set.
// A new member gets the same margin as one with a full history, because its few calls are uneven by
// chance.
func exceedsKeyedCalls(v KeyedView, set uint64, endpoint int, share float64) bool {
	all := sumKeyedCalls(v, set)
	history := max(all, maxKeyedCalls/2*bits.OnesCount64(set))
	margin := (keyedCallsFactor - 1) * share * float64(history)
	return float64(v.KeyedCalls(endpoint).read()) > share*float64(all)+margin
}

// exceedsInFlight reports whether one more attempt would give an endpoint too many in flight, compared
// with the others in set.
func exceedsInFlight(v KeyedView, set uint64, endpoint int, share float64) bool {
	own := v.InFlight(endpoint) + 1
	if own <= inFlightSlack {
		return false // This saves reading counters that other processors write.
	}
	siblings := set &^ (1 << endpoint)
	if siblings == 0 {
		return false
	}
	others := 0
	for ; siblings != 0; siblings &= siblings - 1 {
		others += v.PeekInFlight(bits.TrailingZeros64(siblings))
	}
	return float64(own) > inFlightFactor*share/(1-share)*float64(others)+inFlightSlack
}

// slowerThanSiblings reports whether an endpoint's latency is far above the mean of the
// others in set. The recent latency of an endpoint without calls decays towards its siblings', so its keys
// return by themselves. Following the cluster's rebalancing as well was rejected: it added cache
// misses among healthy endpoints, and did not clearly lower the tail latency.
func slowerThanSiblings(v View, set uint64, endpoint int, latencyOf func(endpoint int) float64) bool {
	var sum, n float64
	for set &^= 1 << endpoint; set != 0; set &= set - 1 {
		i := bits.TrailingZeros64(set)
		latency := latencyOf(i)
		if latency == 0 {
			continue
		}
		if returnsMoreErrors(v, i, endpoint) {
			continue // It is fast because errors take less time.
		}
		sum += latency
		n++
	}
	return n > 0 && latencyOf(endpoint) > slowFactor*sum/n
}
