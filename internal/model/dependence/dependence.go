// Package dependence records on which services the requests of this process depend. The server middleware
// learns that, and a cluster member tells the others.
package dependence

import (
	"sync"
	"sync/atomic"
	"time"
)

// Tracker learns which dependencies requests cannot succeed without. A server may
// tolerate the failure of an optional one, such as recommendations. If a request then fails for a
// reason in the server itself, that dependency is not the cause, although the call to it failed
// too.
type Tracker struct {
	mu    sync.Mutex
	stats map[Kind]stats

	serves atomic.Bool // see NoteRequest
}

// stats describes how requests ended after one kind of downstream failure.
type stats struct {
	successRate   float64       // moving average of the fraction that succeeded
	optionalUntil time.Duration // until then the dependency is not blamed; see OptionalFor
}

// Kind is a kind of downstream failure that a request may or may not survive.
type Kind struct {
	Service  string
	Final    bool // see attempts.Failure.Final
	NameOnly bool // see attempts.Failure.NameOnly
}

// Process is the Tracker of this process.
var Process Tracker

const (
	sampleWeight = .05     // weight of one request in the moving average
	maxTracked   = 1 << 10 // tracked kinds of failure; one more resets the tracker

	// BlameThreshold is the failure rate above which the dependency is blamed instead of the
	// server.
	BlameThreshold = .5
	// NamingThreshold is the failure rate from which the response also names the dependency. It is
	// higher, because people act on the name. The same success rate makes a dependency optional.
	NamingThreshold = .8

	// OptionalFor is how long a dependency stays optional after nearly all requests survived its
	// failure. If all requests fail within that time, a bug in the server is the likelier cause.
	OptionalFor = time.Hour
)

// Record notes whether a request failed after a downstream failure of the given kind. It returns
// the failure rate of earlier such requests, initially 1, and whether the dependency is optional.
func (n *Tracker) Record(now time.Duration, kind Kind, failed bool) (failureRate float64, optional bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k, seen := n.stats[kind]
	failureRate = 1 - k.successRate
	optional = now < k.optionalUntil
	k.successRate *= 1 - sampleWeight
	if !failed {
		k.successRate += sampleWeight
	}
	if k.successRate > NamingThreshold {
		k.optionalUntil = now + OptionalFor
	}
	if n.stats == nil || len(n.stats) >= maxTracked && !seen {
		n.stats = map[Kind]stats{}
	}
	n.stats[kind] = k
	return failureRate, optional
}

// Tolerates reports whether requests usually succeed although a call to the service has finally failed.
func (n *Tracker) Tolerates(now time.Duration, service string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, nameOnly := range []bool{false, true} {
		k := n.stats[Kind{service, true, nameOnly}]
		if now < k.optionalUntil || 1-k.successRate < BlameThreshold {
			return true
		}
	}
	return false
}

// NoteRequest records that the process serves a request of one of the program's own services.
func (n *Tracker) NoteRequest() {
	if !n.serves.Load() {
		n.serves.Store(true)
	}
}

// Serves reports whether NoteRequest has been called. A call outside of any request is then background
// work, which delays no client.
func (n *Tracker) Serves() bool { return n.serves.Load() }
