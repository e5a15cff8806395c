package evidence

import (
	"time"
)

// A 429 and a cut stream are ambiguous. If other endpoints show the same symptom, it belongs to the
// traffic, as with a throttled customer or a proxy's timeout. Otherwise it belongs to the endpoint.

// symptomMemory is how long an endpoint's symptom excuses the same one at other endpoints.
const symptomMemory = 5 * time.Minute

// StreamCut records that a stream was cut after RoutineCutAfter or more.
func (r *Record) StreamCut(now time.Duration) {
	r.events().streamCutAt.Store(int64(now))
	r.events().longestStream.Store(0)
}

// StreamCompleted records that a response of unknown length has ended properly after the given time.
func (r *Record) StreamCompleted(lasted time.Duration) {
	if e := r.rare.Load(); e != nil && int64(lasted) > e.longestStream.Load() {
		e.longestStream.Store(int64(lasted))
	}
}

// CutsStreams reports whether the endpoint has recently cut a stream, and has completed none since then
// that lasted longer than the given time.
func (r *Record) CutsStreams(now, after time.Duration) bool {
	if time.Duration(r.events().longestStream.Load()) > after {
		return false
	}
	return within(symptomMemory, time.Duration(r.events().streamCutAt.Load()), now)
}

// Throttles reports whether the endpoint had recently throttled a call when it last served one. The
// time for which it is excluded does not count, because it then gets no calls that could show a change.
func (r *Record) Throttles() bool {
	return within(symptomMemory, time.Duration(r.events().throttledAt.Load()), time.Duration(r.lastSuccess.Load()))
}
