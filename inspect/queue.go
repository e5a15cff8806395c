package inspect

import (
	"fmt"
	"time"
)

// WaitReason says why a call waits. The zero WaitReason means that it has no reason to.
type WaitReason uint8

// The reasons to wait.
const (
	WaitUnavailable      WaitReason = iota + 1 // the service is down or unresponsive, or its breaker is open
	WaitConcurrencyLimit                       // the concurrency limit is reached, or the cluster throttles calls
	WaitThrottled                              // the server rejects some requests, or has asked for a pause
	WaitDependency                             // the server reports a short outage of a service that it calls
)

// String returns the name of the reason, as it appears in metrics and spans.
func (r WaitReason) String() string {
	switch r {
	case WaitUnavailable:
		return "unavailable"
	case WaitConcurrencyLimit:
		return "concurrency_limit"
	case WaitThrottled:
		return "throttled"
	case WaitDependency:
		return "dependency"
	}
	return "none"
}

// Explain returns the reason as a clause.
func (r WaitReason) Explain() string {
	switch r {
	case WaitConcurrencyLimit:
		return "the concurrency limit was reached"
	case WaitThrottled:
		return "the server was rejecting requests"
	case WaitDependency:
		return "a dependency of the service was unavailable"
	default:
		return "the service was unavailable"
	}
}

// QueueWait describes the time that a call has spent in a queue. The zero QueueWait means that it has not
// waited.
type QueueWait struct {
	Reason   WaitReason    // why the call waited; the last reason if there were several
	Duration time.Duration // how long it waited
}

// String describes the wait in a sentence.
func (w QueueWait) String() string {
	if w.Reason == 0 {
		return "the call did not wait"
	}
	return fmt.Sprintf("the call waited %s in the queue because %s", FormatDuration(w.Duration), w.Reason.Explain())
}
