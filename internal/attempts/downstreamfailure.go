package attempts

import (
	"context"
	"time"
)

// Failure is a downstream call that failed or was refused while a request was being served.
type Failure struct {
	Service   string
	Cause     string        // the cause chain in the response; see package causechain
	Timeout   time.Duration // the attempt's timeout, if the call timed out; otherwise 0
	Uncertain bool          // the service may be healthy: the call was abandoned early, or shed
	Refused   bool          // the call was not sent, because earlier ones had failed
	Final     bool          // the whole call failed, and no later success clears it; see CallFailed
	NameOnly  bool          // it is only for the cause chain, and does not excuse the server; see NameCall
}

// sameKind reports whether two entries replace each other in a request's list of failures.
func (c *Failure) sameKind(other *Failure) bool {
	return c.Service == other.Service && c.Final == other.Final && c.NameOnly == other.NameOnly
}

// requestEnded is the value of Request.failed after End. Later calls, such as those of background
// work that outlives the response, are not recorded.
var requestEnded = new([]Failure)

// Failed records that the latest attempt at a service failed or was refused.
func (r *Request) Failed(c Failure) { r.note(c, true) }

// Succeeded records that the latest attempt at a service succeeded, which clears its earlier
// failure.
func (r *Request) Succeeded(service string) {
	if r != nil && r.failed.Load() != nil {
		r.note(Failure{Service: service}, false)
	}
}

// MarkUncertain records that a call for the request ended without success, and that the cause is
// unknown. The server must then not claim that all its downstream calls succeeded.
func (r *Request) MarkUncertain() {
	if r != nil {
		r.uncertain.Store(true)
	}
}

func (r *Request) note(c Failure, failed bool) {
	for r != nil {
		old := r.failed.Load()
		if old == requestEnded {
			return
		}
		var had, has []Failure
		if old != nil {
			had = *old
		}
		known := false
		for _, x := range had {
			if !x.sameKind(&c) {
				has = append(has, x)
				continue
			}
			if known = true; failed && x == c {
				return
			}
		}
		if failed {
			has = append(has, c)
		} else if !known {
			return
		}
		next := &has
		if len(has) == 0 {
			next = nil
		}
		if r.failed.CompareAndSwap(old, next) {
			return
		}
	}
}

// End ends the request, and returns its failed downstream calls. certain is true if this is the
// first call to End and no other downstream call can have failed.
func (r *Request) End() (failed []Failure, certain bool) {
	if r == nil {
		return nil, false
	}
	old := r.failed.Swap(requestEnded)
	if old != nil {
		failed = *old
	}
	return failed, old != requestEnded && !r.uncertain.Load()
}

// Breakers report the outcome of each attempt. They know nothing of responses that fail after they
// have begun, or of concurrent calls. The methods below record those cases.

// CallFailed records that a call to a service has finally failed. A successful attempt clears the
// failures before it, which is right for retries. But a request may need the results of several
// concurrent calls, and the success of one must not clear the failure of another.
func (r *Request) CallFailed(service string) {
	r.Failed(Failure{Service: service, Final: true, Uncertain: true})
}

// NameCall offers a call that has finally failed for the cause chain of the response. The service need
// not be at fault, as after a 429. cause is the cause chain that leads on from it, if any.
func (r *Request) NameCall(service, cause string) {
	r.Failed(Failure{Service: service, Cause: cause, Final: true, NameOnly: true})
}

// Doubt keeps the latest failed attempt at a service out of the cause chain, because the service may be
// healthy. The attempt still excuses the server.
func (r *Request) Doubt(service string) {
	if r == nil {
		return
	}
	failed := r.failed.Load()
	if failed == nil {
		return
	}
	for _, c := range *failed {
		if c.sameKind(&Failure{Service: service}) {
			c.Uncertain = true
			r.Failed(c)
		}
	}
}

// ResponseBroke records that a response from a service failed after it had begun. cause is the
// cause chain that the service sent, if any.
func (r *Request) ResponseBroke(service, cause string) {
	r.Failed(Failure{Service: service, Cause: cause})
	r.CallFailed(service)
}

// deadlineTolerance is how close to a deadline a read must fail to count as having been blocked at
// the deadline. A caller that was busy elsewhere notices later, and a server that knows the
// deadline stops slightly earlier.
const deadlineTolerance = 50 * time.Millisecond

// ReadInterrupted records that reading a response from a service stopped because ctx ended. If the
// deadline passed while the read was blocked, the service is the likely cause. That is not certain,
// so the cause chain does not name it.
func (r *Request) ReadInterrupted(ctx context.Context, service string) {
	if until, ok := Deadline(ctx); ok && time.Since(until).Abs() <= deadlineTolerance {
		r.Failed(Failure{Service: service, Uncertain: true})
	}
}

// CauseOf returns the cause chain that the endpoint has sent with the error of an attempt.
func CauseOf(err error) string { return MarkOf(err).Cause }
