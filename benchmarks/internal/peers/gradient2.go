package peers

import (
	"math/rand/v2"
	"time"
)

// The defaults of Gradient2Limit.
const (
	gradientInitial   = 20
	gradientMax       = 200
	gradientQueue     = 4
	gradientSmoothing = .2
	gradientWindow    = 600 // samples
	gradientWarmUp    = 10
)

// gradient2 models Gradient2Limit of Netflix's concurrency-limits (limit/Gradient2Limit.java,
// limit/measurement/ExpAvgMeasurement.java; limit/gradient2.go in go-concurrency-limits). While at
// least half of the limit is in use, it compares each latency with the average of about the last
// 600:
//
//	gradient = average / latency, clamped to [0.5, 1]
//	limit    = 0.8 * limit + 0.2 * (limit * gradient + 4)
//
// If the average is more than twice a latency, it shrinks by a tenth.
//
// A timeout lowers the limit by a tenth, as in AIMDLimit. The original treats it as a response:
// after a stall, the average is then so high that nothing limits the queue, and a fifth fewer calls
// succeed in ordinary failures.
//
// Not modelled: WindowedLimit, which updates the limit from batches of at least ten responses.
// Small services have few responses, and did worse with it.
type gradient2 struct {
	limit   float64
	average float64 // seconds
	samples int     // during the warm-up
}

func newGradient2(*rand.Rand) limit { return &gradient2{limit: gradientInitial} }

func (l *gradient2) now() float64 { return l.limit }

func (l *gradient2) learn(took time.Duration, inFlight int, timedOut bool) {
	if timedOut {
		l.limit = max(1, aimdBackoff*l.limit)
		return
	}
	gradient := l.compare(took.Seconds())
	if 2*float64(inFlight) < l.limit {
		return
	}
	next := l.limit*min(max(gradient, .5), 1) + gradientQueue
	l.limit = min(l.limit+gradientSmoothing*(next-l.limit), gradientMax)
}

// compare adds took to the average, and returns the average divided by took.
func (l *gradient2) compare(took float64) float64 {
	weight := 2. / (gradientWindow + 1)
	if l.samples < gradientWarmUp {
		l.samples++
		weight = 1 / float64(l.samples)
	}
	l.average += weight * (took - l.average)
	gradient := l.average / took
	if gradient > 2 {
		l.average *= .9
	}
	return gradient
}
