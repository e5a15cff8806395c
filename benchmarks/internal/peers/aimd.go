package peers

import (
	"math/rand/v2"
	"time"
)

// The defaults of AIMDLimit.
const (
	aimdInitial = 10
	aimdBackoff = .9
)

// aimd models AIMDLimit of Netflix's concurrency-limits (limit/AIMDLimit.java; limit/aimd.go in
// go-concurrency-limits). The limit grows by one after each response while at least half of it is
// in use, and shrinks by a tenth after a timeout.
//
// The original also counts a response after more than 5 s as a drop, but no attempt here lasts that
// long.
type aimd struct{ limit int }

func newAIMD(*rand.Rand) limit { return &aimd{aimdInitial} }

func (l *aimd) now() float64 { return float64(l.limit) }

func (l *aimd) learn(_ time.Duration, inFlight int, timedOut bool) {
	switch {
	case timedOut:
		l.limit = max(1, min(l.limit-1, int(aimdBackoff*float64(l.limit))))
	case 2*inFlight >= l.limit:
		l.limit++
	}
}
