package peers

import (
	"math"
	"math/rand/v2"
	"time"
)

// The defaults of VegasLimit.
const (
	vegasInitial = 20
	vegasMax     = 1000
	vegasProbe   = 30 // the baseline is reset after this many samples per unit of the limit
)

// vegas models VegasLimit, the default algorithm of Netflix's concurrency-limits
// (limit/VegasLimit.java; limit/vegas.go in go-concurrency-limits). failsafe-go's adaptivelimiter
// follows the same idea.
//
// The lowest latency is the no-load baseline, so each response gives an estimate of the number of
// queued attempts:
//
//	queue = limit * (1 - baseline / latency)
//
// Let log L be the decimal logarithm of the limit, but at least 1. The limit grows by 6 log L while
// the queue is at most log L, and by log L while it is below 3 log L. It shrinks by log L if the
// queue exceeds 6 log L, and after a timeout. Periodically, the next latency replaces the baseline.
//
// Unlike in the original, a timeout never becomes the baseline.
type vegas struct {
	rand     *rand.Rand
	limit    float64
	baseline time.Duration
	samples  int // since the baseline was last reset
	jitter   float64
}

func newVegas(r *rand.Rand) limit {
	l := &vegas{rand: r, limit: vegasInitial}
	l.spread()
	return l
}

func (l *vegas) now() float64 { return l.limit }

func (l *vegas) spread() { l.samples, l.jitter = 0, .5+l.rand.Float64()/2 }

func (l *vegas) learn(took time.Duration, inFlight int, timedOut bool) {
	l.samples++
	probe := float64(l.samples) >= l.jitter*vegasProbe*l.limit
	if !timedOut && (probe || l.baseline == 0 || took < l.baseline) {
		if l.baseline = took; probe {
			l.spread()
		}
		return
	}
	step := max(1, math.Floor(math.Log10(l.limit)))
	queue := math.Ceil(l.limit * (1 - float64(l.baseline)/float64(took)))
	switch {
	case timedOut:
		l.limit -= step
	case 2*float64(inFlight) < l.limit: // The load is well below the limit.
	case queue <= step:
		l.limit += 6 * step
	case queue < 3*step:
		l.limit += step
	case queue > 6*step:
		l.limit -= step
	}
	l.limit = min(max(l.limit, 1), vegasMax)
}
