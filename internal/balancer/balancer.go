// Package balancer is the load balancer and failover logic: it selects the endpoint for each
// attempt of a call, by locality and by the power of two choices. It is pure: it gets the Places of
// a service's endpoints and a View of their current state, and returns an endpoint. Package
// failover uses it for real calls and the simulator for virtual ones, so the simulator measures
// what users get. Outlier ejection is in package outlier, and subsetting in package subset.
//
// # Rules
//
// Endpoints that are equally near form a tier, and are each other's siblings. The preferred
// endpoints are the nearest tier that is in use.
//
//  1. The first attempt goes to the next preferred endpoint in round-robin order, or to a less busy
//     sibling; see below. A call with an affinity key prefers one endpoint; see Table.FirstFor.
//  2. If the breaker of an endpoint is open, the call moves on to the next endpoint, without a
//     token and without a delay. It also does so if the attempt does not reach the endpoint, but
//     then only to endpoints that it has not tried.
//  3. A retry goes to the nearest endpoint that accepts retries. If it can, it skips endpoints that
//     have requested a pause or are ejected, and among the rest those that the call has tried.
//     An endpoint that keeps over a quarter of its calls despite an ejection is not skipped, because
//     its siblings may have no room for more.
//     Once the call has failed twice at one endpoint, it also tries each ejected one, since that may
//     have recovered.
//  4. A call that has failed or was throttled at a preferred endpoint may be diverted once: it
//     spills over at once to the nearest endpoint whose concurrency limit in this process is not
//     reached. If the endpoint at which it failed is not restricted, and a sibling is healthy, the
//     call is retried there instead. A call that the cluster throttles skips preferred endpoints
//     that are restricted or slow.
//  5. If breakers refuse and nothing has reached an endpoint, the call may be an early probe of the
//     endpoint whose breaker has been open longest.
//
// # Load balancing
//
// Two endpoints of a tier are drawn, and the attempt goes to the one that is expected to respond
// sooner, judging by this member's in-flight attempts and recent latency there.
//
// The first is drawn in round-robin order, and the second at random. If both were random, endpoints
// with little concurrency would sometimes get too many calls by chance. With different weights,
// both are drawn at random by weight.
//
// With different weights, always taking the better one would be unfair. Of two equally fast
// endpoints, the one with three times the weight has attempts in flight more often, and would lose
// half of its share. The attempt therefore moves to the second one only with a probability that is
// proportional to the difference. Differences in both directions then cancel out, and equally fast
// endpoints get exactly their shares.
//
// If the first endpoint drawn is ejected (see package outlier), another one is drawn in its place,
// except for the few probes that show whether it has recovered; see Table.ProbeTimeout.
//
// An endpoint that refuses everything is fast and has few attempts in flight. Fast failures
// therefore do not count towards the latency, and no attempt moves to an endpoint that has just
// failed, or whose retries are restricted. It still gets the attempts for which it is drawn first.
package balancer

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// MaxEndpoints is the largest number of endpoints. Sets of endpoints are kept as bits of a
// uint64.
const MaxEndpoints = model.MaxEndpoints

// Place describes how near an endpoint is to a member, and how it is used.
type Place struct {
	Zone      string  // if empty, the endpoint is near to members of all zones
	Priority  int     // within a zone, lower numbers are nearer
	Weight    float64 // share of the attempts among endpoints that are equally near
	Preferred bool    // nearer than all endpoints that are not preferred
	Off       bool    // out of use: the endpoint gets no attempts
}

// View is the current state of the endpoints. Each endpoint is identified by its index in the
// places that the Table was made from. A Table calls only the methods that it needs for a decision.
// The methods must not change which calls a breaker admits.
type View interface {
	// Rand returns a random number in [0, 1). It is called only if there is a choice.
	Rand() float64
	// RoundRobin increments a counter and returns it. It is called for first attempts, if there is
	// a choice.
	RoundRobin() uint32
	// InFlight returns how many attempts this member has in flight at the endpoint.
	InFlight(endpoint int) int
	// Clean reports whether this member's last attempts at the endpoint have succeeded.
	Clean(endpoint int) bool
	// ErrorShare returns the share of its recent responses that were errors but no failures, such as 404.
	// It is unknown until the endpoint has responded to this member.
	ErrorShare(endpoint int) (share float64, known bool)
	// EjectedShare returns the share of the first attempts drawn for the endpoint that should go to
	// its siblings, because it is an outlier.
	EjectedShare(endpoint int) model.Ratio
	// RecentLatency returns how long this member's last attempts at the endpoint took, in any unit,
	// or 0 if that is unknown.
	RecentLatency(endpoint int) float64
	// EjectedFor returns how long the endpoint has been ejected.
	EjectedFor(endpoint int) time.Duration
	// Latency returns the endpoint's median latency, or 0 if that is unknown.
	Latency(endpoint int) time.Duration
	// Unreachable reports whether this member's last attempt, a short time ago, did not reach the
	// endpoint.
	Unreachable(endpoint int) bool
	// Retries returns which retries the endpoint accepts: none while its breaker is open.
	Retries(endpoint int) inspect.RetryMode
	// RetriesPaused reports whether the endpoint has requested a pause in retries.
	RetriesPaused(endpoint int) bool
	// Restricted reports whether this process or the cluster restricts calls to the endpoint.
	Restricted(endpoint int) bool
	// Slow reports whether the endpoint's baseline latency exceeds half the caller timeout.
	Slow(endpoint int) bool
	// AcceptsSpillover reports whether the endpoint has capacity for a call that failed or was
	// refused at another one.
	AcceptsSpillover(endpoint int) bool
	// OpenFor returns how long the member's local breaker for the endpoint has been open. It is 0
	// if the breaker is not open, and if the cluster or an operator decides.
	OpenFor(endpoint int) time.Duration
}

// Table holds the endpoints of a service in the order in which a member uses them. It is
// immutable.
type Table struct {
	preferred    []int     // the nearest endpoints that are in use
	preferredSet uint64    // preferred as a bit set
	off          uint64    // bit set of the endpoints that are out of use
	tiers        []uint64  // preferredSet, and then each further tier as a bit set
	weights      []float64 // of all endpoints
	sums         []float64 // cumulative weights of the preferred endpoints
	even         bool      // all weights are equal
}

// NewTable returns the Table for a member in a zone. Endpoints that are equally near are used in
// the order of places. If all endpoints are out of use, the nearest one is preferred nevertheless.
func NewTable(zone string, places []Place) Table {
	t := Table{tiers: make([]uint64, 1), weights: make([]float64, len(places))}
	nearest := make([]int, len(places))
	for i := range places {
		nearest[i], t.weights[i] = i, places[i].Weight
		if places[i].Off {
			t.off |= 1 << i
		}
	}
	slices.SortStableFunc(nearest, func(a, b int) int { return Compare(zone, &places[a], &places[b]) })
	first := max(slices.IndexFunc(nearest, func(i int) bool { return !places[i].Off }), 0)
	sum, last := 0.0, nearest[first]
	for k, i := range nearest {
		if k == first || !places[i].Off && Compare(zone, &places[nearest[first]], &places[i]) == 0 {
			t.preferred = append(t.preferred, i)
			t.preferredSet |= 1 << i
			sum += places[i].Weight
			t.sums = append(t.sums, sum)
			continue
		}
		if places[i].Off {
			continue
		}
		if Compare(zone, &places[last], &places[i]) != 0 {
			t.tiers = append(t.tiers, 0)
		}
		t.tiers[len(t.tiers)-1] |= 1 << i
		last = i
	}
	t.tiers[0] = t.preferredSet
	t.even = !slices.ContainsFunc(t.weights, func(w float64) bool { return w != t.weights[0] })
	return t
}

// Compare returns a negative number if a is nearer than b to a member in a zone, 0 if both are
// equally near, and a positive number otherwise.
func Compare(zone string, a, b *Place) int {
	return cmp.Or(rank(!a.Preferred)-rank(!b.Preferred), rank(a.far(zone))-rank(b.far(zone)), cmp.Compare(a.Priority, b.Priority))
}

func (p *Place) far(zone string) bool { return zone != "" && p.Zone != "" && p.Zone != zone }

func rank(later bool) int {
	if later {
		return 1
	}
	return 0
}

// Nearest returns the first preferred endpoint.
func (t *Table) Nearest() int { return t.preferred[0] }

// NearestOf returns those endpoints of a bit set that are in the nearest of their tiers.
func (t *Table) NearestOf(set uint64) uint64 {
	for _, tier := range t.tiers {
		if tier&set != 0 {
			return tier & set
		}
	}
	return 0
}

// IsPreferred reports whether an endpoint is in the nearest tier, and so gets first attempts.
func (t *Table) IsPreferred(endpoint int) bool { return t.preferredSet&(1<<endpoint) != 0 }

// InUse reports whether an endpoint may get attempts.
func (t *Table) InUse(endpoint int) bool { return t.off&(1<<endpoint) == 0 }

// HasStandby reports whether an endpoint is a preferred one, and others are in use that are not.
func (t *Table) HasStandby(endpoint int) bool { return t.IsPreferred(endpoint) && len(t.tiers) > 1 }

// HasSibling reports whether another endpoint is as near as this one, so that View.InFlight may be
// called for it.
func (t *Table) HasSibling(endpoint int) bool { return t.SiblingsOf(endpoint) != 0 }

// SiblingsOf returns the bit set of the other endpoints in use that are as near as this one.
func (t *Table) SiblingsOf(endpoint int) uint64 {
	for _, tier := range t.tiers {
		if tier&(1<<endpoint) != 0 {
			return tier &^ (1 << endpoint)
		}
	}
	return 0
}

func (t *Table) len() int { return len(t.weights) }

// retry returns the endpoint for a retry or a hedge by rule 3; tried is the set of endpoints that
// the call has tried. If no endpoint accepts it, retry returns false and an endpoint whose refusal
// gives the reason: one of the nearest, preferably not tried. That is -1 if there was no candidate.
// With tryEjected, an ejected endpoint that the call has not tried counts as not ejected.
func (t *Table) retry(v View, tried uint64, tryEjected bool) (endpoint int, ok bool) {
	refusing, refused := -1, uint64(0)
	for _, pass := range [...]struct{ impaired, tried bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		for _, tier := range t.tiers {
			left := tier &^ refused
			if t.len() > 1 {
				left &^= t.off
			}
			if pass.tried {
				left &= tried
			} else {
				left &^= tried
			}
			for left != 0 {
				i := t.choose(v, left)
				left &^= 1 << i
				if v.Retries(i) != inspect.RetryNone {
					avoidEjected := pass.tried || !tryEjected
					impaired := v.RetriesPaused(i) || avoidEjected && v.EjectedShare(i) >= probeEjectedShare
					if impaired == pass.impaired {
						return i, true
					}
					continue
				}
				refused |= 1 << i
				if refusing >= 0 {
					continue
				}
				refusing = i
				if allRefuse(v, left) { // This saves a draw for each endpoint in a wide outage.
					refused |= left
					break
				}
			}
		}
	}
	return refusing, false
}

// allRefuse reports whether no endpoint in set accepts retries.
func allRefuse(v View, set uint64) bool {
	for ; set != 0; set &= set - 1 {
		if v.Retries(bits.TrailingZeros64(set)) != inspect.RetryNone {
			return false
		}
	}
	return true
}

// Hedge returns the endpoint for the hedge of a first attempt at the endpoint first. It is where
// a retry would go. Hedge returns false if there is no such endpoint.
func (t *Table) Hedge(v View, first int) (endpoint int, ok bool) { return t.retry(v, 1<<first, false) }
