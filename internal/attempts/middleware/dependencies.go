package middleware

import (
	"sync"
	"time"
)

// dependencyTracker learns which dependencies requests cannot succeed without. A server may
// tolerate the failure of an optional one, such as recommendations. If a request then fails for a
// reason in the server itself, that dependency is not the cause, although the call to it failed
// too.
type dependencyTracker struct {
	mu    sync.Mutex
	stats map[failureKind]dependencyStats
}

// dependencyStats describes how requests ended after one kind of downstream failure.
type dependencyStats struct {
	successRate   float64       // moving average of the fraction that succeeded
	optionalUntil time.Duration // until then the dependency is not blamed; see optionalFor
}

// failureKind is a kind of downstream failure that a request may or may not survive.
type failureKind struct {
	service  string
	final    bool // see attempts.Failure.Final
	nameOnly bool // see attempts.Failure.NameOnly
}

var dependencies dependencyTracker

const (
	sampleWeight = .05     // weight of one request in the moving average
	maxTracked   = 1 << 10 // tracked kinds of failure; one more resets the tracker

	// blameThreshold is the failure rate above which the dependency is blamed instead of the
	// server.
	blameThreshold = .5
	// namingThreshold is the failure rate from which the response also names the dependency. It is
	// higher, because people act on the name. The same success rate makes a dependency optional.
	namingThreshold = .8

	// optionalFor is how long a dependency stays optional after nearly all requests survived its
	// failure. If all requests fail within that time, a bug in the server is the likelier cause.
	optionalFor = time.Hour
)

// record notes whether a request failed after a downstream failure of the given kind. It returns
// the failure rate of earlier such requests, initially 1, and whether the dependency is optional.
func (n *dependencyTracker) record(now time.Duration, kind failureKind, failed bool) (failureRate float64, optional bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k, seen := n.stats[kind]
	failureRate = 1 - k.successRate
	optional = now < k.optionalUntil
	k.successRate *= 1 - sampleWeight
	if !failed {
		k.successRate += sampleWeight
	}
	if k.successRate > namingThreshold {
		k.optionalUntil = now + optionalFor
	}
	if n.stats == nil || len(n.stats) >= maxTracked && !seen {
		n.stats = map[failureKind]dependencyStats{}
	}
	n.stats[kind] = k
	return failureRate, optional
}

// Tolerates reports whether the requests of this process usually succeed although a call to the service
// has finally failed.
func Tolerates(now time.Duration, service string) bool {
	dependencies.mu.Lock()
	defer dependencies.mu.Unlock()
	for _, nameOnly := range []bool{false, true} {
		k := dependencies.stats[failureKind{service, true, nameOnly}]
		if now < k.optionalUntil || 1-k.successRate < blameThreshold {
			return true
		}
	}
	return false
}
