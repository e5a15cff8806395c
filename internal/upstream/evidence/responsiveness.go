package evidence

import "time"

// This file has the observations about an endpoint's responses that the retry rules use. Several can
// hold at once. Each timeout is that of an attempt.

// respondingWithin is how recent a success must be for an endpoint whose responses all exceed the
// target latency to count as busy rather than unavailable.
const respondingWithin = 500 * time.Millisecond

// hungAfter is the least time without a success after which missing responses are more than a queue.
const hungAfter = 5 * time.Second

// Responding reports whether an attempt has just succeeded, even if late.
func (f *Facts) Responding() bool { return f.SucceededWithin(respondingWithin) }

// Serving reports whether an attempt has succeeded in the time that two take to time out.
func (f *Facts) Serving(timeout time.Duration) bool { return f.SucceededWithin(2 * timeout) }

// NoRecentSuccess reports whether none has succeeded for half of the timeout, as at an idle endpoint.
func (f *Facts) NoRecentSuccess(timeout time.Duration) bool { return !f.SucceededWithin(timeout / 2) }

// Hung reports whether the endpoint is unresponsive, and not even a late response has come for long.
func (f *Facts) Hung(timeout time.Duration) bool {
	return f.Limiter.Unresponsive && !f.SucceededWithin(max(timeout, 2*f.Latency, hungAfter))
}
