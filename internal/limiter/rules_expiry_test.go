package limiter

import "testing"

// The limit has grown to 1,000 since the last slow response, and the recent peak is 4.
func TestWhatBecomesOfAnOldLimit(t *testing.T) {
	afterQueue := func(state ...given) float64 {
		l := limited(append(state, limitOf(1000), peakOf(4))...)
		l.recordQueue(t0)
		return l.limit
	}
	afterRequest := func(state ...given) float64 {
		l := limited(append(state, limitOf(1000), peakOf(4))...)
		l.Acquire(t0, Request{Timeout: sec})
		return l.limit
	}
	checkRules(t, []rule{
		{"a queue leaves a limit that is in effect", afterQueue(slowAgo(limitExpiry)), 1000},
		{"it lowers an expired one to just above the peak", afterQueue(slowAgo(limitExpiry + ms)), 5},
		{"an expired limit is kept for five minutes", afterRequest(slowAgo(limitMemory)), 1000},
		{"it is then discarded", afterRequest(slowAgo(limitMemory + ms)), noLimit},
	})
}
