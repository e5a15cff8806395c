// Package balancer decides which endpoint each attempt of a call goes to. It is pure: it gets the
// Places of a service's endpoints and a View of their present state, and returns an endpoint.
// Package failover uses it for real calls and the simulator for virtual ones, so the simulator
// measures what users get.
//
// # Rules
//
// Home is the set of the nearest endpoints that are in use.
//
//  1. The first attempt goes to the endpoint of home whose turn it is, or to another one that has less to do; see below.
//  2. If the breaker of an endpoint is open, the call moves on to the next endpoint, without a token and without a wait. It also
//     does so if the attempt does not reach the endpoint, but then only to endpoints that it has not tried.
//  3. A retry goes to the nearest endpoint that accepts retries. If it can, it avoids endpoints
//     that have asked to be left alone or that do much worse than others, and among the rest those
//     that the call has tried.
//  4. A call that failed at home, or found no room there, may make an attempt elsewhere at once, at the nearest endpoint
//     with room for it: one whose window in this process is not full. A call tries this only once. If the endpoint at which it
//     failed is not in trouble, and another one of home does well, the call is retried there instead. A call that the cluster holds
//     back goes only to those of home that are not in trouble, and have not been lately.
//  5. If breakers refuse and nothing has reached an endpoint, the call may be an early probe of the endpoint whose breaker has
//     been open longest.
//
// # Balance
//
// Wherever several endpoints are equally near, two of them are drawn. The attempt goes to the one that
// is expected to answer sooner: by how many calls of this member are under way there, and by how long its last ones took.
//
// The first is drawn in turn, and the second at random. If both were, endpoints that work on few calls at a time would have too many by
// chance. With different weights both are drawn at random, by weight.
//
// With different weights, to take the better one every time would not be fair. Of two
// equally quick endpoints the one with three times the weight has calls under way more often, and
// would lose half of its share. So the attempt then moves to the second one only with a probability,
// which is in proportion to the difference. Differences in both directions then cancel out, and
// endpoints that are equally quick get their shares exactly.
//
// A member of a large fleet makes so few calls that it knows little. So the stewards say which share of the attempts drawn
// for an endpoint should be drawn again, because it has more to do than the others (relief; see package avoid).
//
// If the endpoint drawn first does much worse than the others (see package avoid), another one is drawn
// in its place, except for the few attempts that show whether it has recovered; see Table.Patience.
//
// An endpoint that refuses everything is quick and has few calls under way. Therefore only answers tell how long calls take,
// and no attempt moves to an endpoint that has just failed, or
// whose retries are restricted. It still gets those that the first draw sends there.
package balancer

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// MaxEndpoints is the largest number of endpoints. Sets of endpoints are kept as bits of a
// uint64.
const MaxEndpoints = model.MaxEndpoints

// Place says how near an endpoint is to a member, and how it is used.
type Place struct {
	Zone      string  // if empty, the endpoint is near to members of all zones
	Priority  int     // within a zone, lower numbers are nearer
	Weight    float64 // share of the attempts among endpoints that are equally near
	Preferred bool    // nearer than all endpoints that are not preferred
	Off       bool    // out of use: the endpoint gets no attempts
}

// View is the present state of the endpoints. Each endpoint is identified by its index in the
// places that the Table was made from. A Table calls only the methods that it needs for a
// decision. The methods must not change which calls a breaker lets through.
type View interface {
	// Rand returns a random number in [0, 1). It is called only if there is a choice.
	Rand() float64
	// Turn returns a number that is one higher each time. It is called for first attempts, if there is a choice.
	Turn() uint32
	// UnderWay returns how many calls this member has under way at the endpoint.
	UnderWay(endpoint int) int
	// Clean reports whether this member's last attempts at the endpoint have succeeded.
	Clean(endpoint int) bool
	// Avoid returns the share of the first attempts drawn for the endpoint that should go to others
	// which are equally near, because these do much better.
	Avoid(endpoint int) model.Phi
	// Relief returns the share of the first attempts drawn for the endpoint that should be drawn again,
	// because others which are equally near have less to do.
	Relief(endpoint int) model.Share
	// Pace returns how long this member's last attempts at the endpoint took, in any unit. It is 0 if that is unknown.
	Pace(endpoint int) float64
	// AvoidedFor returns for how long first attempts have avoided the endpoint.
	AvoidedFor(endpoint int) time.Duration
	// Latency returns how long the endpoint usually takes, or 0 if that is unknown.
	Latency(endpoint int) time.Duration
	// Lost reports whether this member's last attempt did not reach the endpoint, a short time ago.
	Lost(endpoint int) bool
	// Retries returns which retries the endpoint accepts: none while its breaker is open.
	Retries(endpoint int) coord.Mode
	// LetAlone reports whether the endpoint has asked to get no retries for a while.
	LetAlone(endpoint int) bool
	// InTrouble reports whether this process or the cluster restricts calls to the endpoint.
	InTrouble(endpoint int) bool
	// Slow reports whether the endpoint's answers take over half of the time that callers wait.
	Slow(endpoint int) bool
	// Takes reports whether the endpoint has room for a call that failed or was refused at another one.
	Takes(endpoint int) bool
	// OpenFor returns how long the member's own breaker for the endpoint has been open. It is
	// 0 if the breaker is not open, and if the cluster or an operator decides.
	OpenFor(endpoint int) time.Duration
}

// Table holds the endpoints of a service in the order in which a member uses them. It is
// immutable.
type Table struct {
	home    []int     // the nearest endpoints that are in use
	homes   uint64    // home as a set of bits
	off     uint64    // the endpoints that are out of use, as a set of bits
	tiers   []uint64  // homes, and then each set of endpoints in use that are equally near
	weights []float64 // of all endpoints
	sums    []float64 // of the weights of each endpoint in home and those before it
	even    bool      // all weights are equal
}

// NewTable makes the Table for a member in a zone. Endpoints that are equally near are used in
// the order of places. If all endpoints are out of use, the nearest one is home nevertheless.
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
			t.home = append(t.home, i)
			t.homes |= 1 << i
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
	t.tiers[0] = t.homes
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

// Nearest returns the first endpoint of home.
func (t *Table) Nearest() int { return t.home[0] }

// IsHome reports whether an endpoint belongs to home, and so gets first attempts.
func (t *Table) IsHome(endpoint int) bool { return t.homes&(1<<endpoint) != 0 }

// HasEqual reports whether another endpoint is as near as this one, so that View.UnderWay may be
// asked about it.
func (t *Table) HasEqual(endpoint int) bool {
	return slices.ContainsFunc(t.tiers, func(tier uint64) bool { return tier&(1<<endpoint) != 0 && tier&(tier-1) != 0 })
}

func (t *Table) len() int { return len(t.weights) }

// rounds is after how many of them the turns begin with another endpoint. Or else, if every third call is a long one, one of three
// endpoints would get all of these.
const rounds = 8

// first returns the endpoint of home that was drawn for a first attempt, and the one that gets it. See
// "Balance" in the package's documentation.
func (t *Table) first(v View) (drawn, at int) {
	switch n := uint32(len(t.home)); {
	case n == 1:
		return t.home[0], t.home[0]
	case t.even:
		k := v.Turn()
		begins := k / (rounds * n) * 0x9e3779b9 >> 16 // as good as at random
		drawn = t.home[(k+begins)%n]
	default:
		drawn = t.draw(v, t.homes, t.weigh(t.homes))
	}
	return drawn, t.compare(v, t.homes, drawn)
}

// choose returns one of the endpoints in set, which must be equally near.
func (t *Table) choose(v View, set uint64) int {
	if set&(set-1) == 0 {
		return bits.TrailingZeros64(set)
	}
	return t.compare(v, set, t.draw(v, set, t.weigh(set)))
}

// compare returns the endpoint one, which was drawn from set, or another one of set that has less to do.
func (t *Table) compare(v View, set uint64, one int) int {
	sum := t.weigh(set)
	if avoid := v.Avoid(one); avoid > 0 {
		if v.Rand() >= avoid.Float() {
			return one // one of the few by which it is judged
		}
		if set = well(v, set); set == 0 {
			return one
		}
		sum = t.weigh(set)
		if one = t.draw(v, set, sum); set&(set-1) == 0 {
			return one
		}
	}
	if v.Relief(one) > 0 {
		one = t.relieve(v, well(v, set), one)
	}
	other := t.another(v, set, one)
	chance := moves(t.load(v, one), t.load(v, other), sum)
	if chance > 0 && v.Clean(other) && v.Avoid(other) == 0 && v.Retries(other) == coord.RetryAll && v.Rand() < chance*(1-v.Relief(other).Float()) {
		return other
	}
	return one
}

// redraws is how often an endpoint is drawn again at most for relief. One that leaves nineteen of twenty
// calls to others then still gets hardly more than the twentieth.
const redraws = 8

// relieve returns one, or an endpoint of set that is drawn in its place.
func (t *Table) relieve(v View, set uint64, one int) int {
	sum := t.weigh(set)
	for range redraws {
		if relief := v.Relief(one); relief == 0 || v.Rand() >= relief.Float() {
			break
		}
		one = t.draw(v, set, sum)
	}
	return one
}

// well returns the endpoints in set that are not to be avoided.
func well(v View, set uint64) (rest uint64) {
	for ; set != 0; set &= set - 1 {
		if i := bits.TrailingZeros64(set); v.Avoid(i) == 0 {
			rest |= 1 << i
		}
	}
	return rest
}

// load is what an attempt has to wait for at an endpoint.
type load struct {
	busy   float64 // attempts under way
	pace   float64 // how long one takes; 0: unknown
	weight float64
}

func (t *Table) load(v View, endpoint int) load {
	return load{float64(v.UnderWay(endpoint)), v.Pace(endpoint), t.weights[endpoint]}
}

// decided is by how much an endpoint must be quicker than another one to get all attempts for which both are drawn.
const decided = .25

// moves returns the probability with which an attempt moves from the endpoint drawn first to the second one. sum is that
// of the weights of all endpoints that could be drawn.
//
// Between endpoints that are equally quick, as many attempts must move one way as the other. With equal weights they do,
// whatever the rule. With others, the calls under way are in proportion to the weights on average, so the difference d is 0
// on average, and the probability is in proportion to d. The last factor is there because the second draw leaves out the
// first endpoint: a light one is drawn second more often after a heavy one than the heavy one after it. The root makes the
// unit of the difference about its standard deviation, so that chance alone seldom leads to the limit of 1, but a slow
// endpoint soon does.
func moves(one, other load, sum float64) float64 {
	if one.pace == 0 || other.pace == 0 {
		one.pace, other.pace = 1, 1
	}
	if one.weight == other.weight {
		return (one.pace*(one.busy+1)/(other.pace*(other.busy+1)) - 1) / decided
	}
	d := 2 * (one.pace*one.busy*other.weight - other.pace*other.busy*one.weight) / (one.pace + other.pace)
	if d <= 0 {
		return 0
	}
	return d / (math.Sqrt(one.busy+other.busy) * max(one.weight, other.weight)) * (sum - one.weight) / (sum - min(one.weight, other.weight))
}

// weigh returns the sum of the weights of the endpoints in set.
func (t *Table) weigh(set uint64) (sum float64) {
	if set == t.homes {
		return t.sums[len(t.sums)-1]
	}
	for ; set != 0; set &= set - 1 {
		sum += t.weights[bits.TrailingZeros64(set)]
	}
	return sum
}

// draw returns an endpoint of set at random by weight. sum is that of the weights in set.
func (t *Table) draw(v View, set uint64, sum float64) int {
	if set&(set-1) == 0 {
		return bits.TrailingZeros64(set)
	}
	x := v.Rand() * sum
	if set == t.homes {
		return t.at(x)
	}
	for ; set&(set-1) != 0; set &= set - 1 {
		if x -= t.weights[bits.TrailingZeros64(set)]; x < 0 {
			break
		}
	}
	return bits.TrailingZeros64(set)
}

// another is draw without the endpoint one.
func (t *Table) another(v View, set uint64, one int) int {
	if set != t.homes || len(t.home) == 2 {
		set &^= 1 << one
		return t.draw(v, set, t.weigh(set))
	}
	k, weight := bits.OnesCount64(set&(1<<one-1)), t.weights[one]
	x := v.Rand() * (t.sums[len(t.sums)-1] - weight)
	if x >= t.sums[k]-weight {
		x += weight
	}
	return t.at(x)
}

// at returns the endpoint of home at x, if each takes up as much room as its weight. It takes as long
// with many endpoints as with few, unless their weights differ a lot.
func (t *Table) at(x float64) int {
	n := len(t.home)
	k := max(min(int(x/t.sums[n-1]*float64(n)), n-1), 0) // right if all weights are equal
	for k > 0 && x < t.sums[k-1] {
		k--
	}
	for k < n-1 && x >= t.sums[k] {
		k++
	}
	return t.home[k]
}

// retry returns the endpoint for a retry or a hedge by rule 3; tried is the set of endpoints that
// the call has tried. If no endpoint accepts it, retry returns false and the endpoint whose
// refusal says why: one of the nearest, preferably not tried. That is -1 if there was no endpoint
// to ask.
func (t *Table) retry(v View, tried uint64) (endpoint int, ok bool) {
	refusing, refused := -1, uint64(0)
	for _, pass := range [...]struct{ alone, again bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		for _, tier := range t.tiers {
			left := tier &^ refused
			if t.len() > 1 {
				left &^= t.off
			}
			if pass.again {
				left &= tried
			} else {
				left &^= tried
			}
			for left != 0 {
				i := t.choose(v, left)
				left &^= 1 << i
				if v.Retries(i) == coord.RetryNone {
					refused |= 1 << i
					if refusing < 0 {
						refusing = i
					}
				} else if (v.LetAlone(i) || v.Avoid(i) > 0) == pass.alone {
					return i, true
				}
			}
		}
	}
	return refusing, false
}

// Hedge returns the endpoint for the hedge of a first attempt at the endpoint first. It is where
// a retry would go. Hedge returns false if there is no such endpoint.
func (t *Table) Hedge(v View, first int) (endpoint int, ok bool) { return t.retry(v, 1<<first) }
