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
	r.events().cutScore.Store(min(r.events().cutScore.Load()+streamsPerCut, maxCutScore))
}

// It takes streamsPerCut complete streams to show that a cut was an exception, and at most maxCutScore for all
// cuts. Otherwise calls would move back and forth behind a proxy that cuts a part of the streams everywhere.
const (
	streamsPerCut = 6
	maxCutScore   = 20 * streamsPerCut
)

// StreamCompleted records that a response of unknown length has ended properly after the given time.
func (r *Record) StreamCompleted(lasted time.Duration) {
	e := r.rare.Load()
	if e == nil {
		return
	}
	e.longestStream.Store(max(e.longestStream.Load(), int64(lasted)))
	e.cutScore.Store(max(e.cutScore.Load()-1, 0))
}

// CutsStreams reports whether the endpoint has recently cut a stream. It is false if enough have completed
// since then, of which one lasted longer than the given time.
func (r *Record) CutsStreams(now, after time.Duration) bool {
	e := r.events()
	if e.cutScore.Load() == 0 && time.Duration(e.longestStream.Load()) > after {
		return false
	}
	return within(symptomMemory, time.Duration(e.streamCutAt.Load()), now)
}

// Throttles reports whether the endpoint had recently throttled a call when it last served one. The
// time for which it is excluded does not count, because it then gets no calls that could show a change.
func (r *Record) Throttles() bool {
	return within(symptomMemory, time.Duration(r.events().throttledAt.Load()), time.Duration(r.lastSuccess.Load()))
}
