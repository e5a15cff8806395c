package aggregator

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// clampAt returns the most that one reporter may contribute: four times the median of the
// reporters with traffic, and at least four.
func clampAt(v []float64) float64 {
	if len(v) == 0 {
		return 4
	}
	return max(4, 4*median(v))
}

// clampDemand is clampAt for first attempts. In a single tick these often come from only one or two
// members, whose median would be their own claim. While other members are present, the limit is
// therefore based on the average demand per present member.
func clampDemand(v []float64, present int, usual float64) float64 {
	if len(v) > 2 || len(v) >= present {
		return clampAt(v)
	}
	limit := 4 * usual / float64(present)
	if len(v) == 2 {
		limit = max(limit, 4*min(v[0], v[1]))
	}
	return max(4, limit)
}

// median returns the middle value, or the higher of two middle values. It sorts v.
func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	slices.Sort(v)
	return v[len(v)/2]
}

// mean holds a number of successes and the sum of their latencies in seconds.
type mean struct{ n, sum float64 }

func (m mean) value() float64 {
	if m.n <= 0 {
		return 0
	}
	return m.sum / m.n
}

// trimmed returns the sum of the means. With five or more it leaves out the highest and the lowest
// tenth, at least one each. It sorts v.
func trimmed(v []mean) (m mean) {
	if len(v) >= 5 {
		// A total order makes the result independent of the input order.
		slices.SortFunc(v, func(a, b mean) int {
			return cmp.Or(cmp.Compare(a.value(), b.value()), cmp.Compare(a.n, b.n))
		})
		cut := max(1, len(v)/10)
		v = v[cut : len(v)-cut]
	}
	for _, x := range v {
		m.n += x.n
		m.sum += x.sum
	}
	return m
}

// count and seconds convert a number, capped at the largest value that a message can carry.
func count(n float64) uint64 { return uint64(min(n, wire.MaxCount)) }

func seconds(s float64) time.Duration {
	return time.Duration(min(s*float64(time.Second), float64(wire.MaxSpan)))
}

// ewma is an exponentially weighted moving average in which each tick has a weight of 0.15. Over
// the first 7 ticks it is a plain average.
type ewma struct {
	value float64
	n     int
}

func (e *ewma) add(x float64) {
	e.n = min(e.n+1, 8)
	w := .15
	if e.n <= 7 {
		w = 1 / float64(e.n)
	}
	e.value += w * (x - e.value)
}

// baseline learns the healthy mean latency. It moves slowly, and a sample is capped at twice the
// current value, so that it does not learn an incident as normal. It is at least a microsecond,
// because 0 could never grow.
//
// Only healthy ticks with successes move it, by a hundredth each, so it stays as it is without
// calls.
type baseline struct {
	value float64 // 0 while unknown
	n     int     // healthy ticks so far; stops at baselineWarmupTicks + 1
}

// baselineWarmupTicks is the number of ticks after which the baseline is reliable.
const baselineWarmupTicks = int(10 * time.Second / Tick)

func (b *baseline) add(x float64) {
	x = max(x, 1e-6)
	b.n = min(b.n+1, baselineWarmupTicks+1)
	if b.n <= baselineWarmupTicks {
		b.value += (x - b.value) / float64(b.n)
		return
	}
	b.value += .01 * (min(x, 2*b.value) - b.value)
}

// minRate is the lowest rate that the wire format can distinguish from 0, which means no limit.
const minRate = 0.001

// roundRate rounds a limit to eight steps per doubling, so that it has to be sent less often.
func roundRate(rate float64) float64 {
	return max(math.Exp2(math.Round(8*math.Log2(rate))/8), minRate)
}
