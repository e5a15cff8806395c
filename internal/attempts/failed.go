package attempts

import (
	"context"
	"time"
)

// Failure is a call to another service that has failed or was refused.
type Failure struct {
	Service string
	Below   string        // what the answer said; see package because
	Timeout time.Duration // for how long an attempt may take; 0 if the call has not failed for that
	Maybe   bool          // the service may be well: the call was given up very soon, or refused for the sake of others
	Refused bool          // it was not sent, because others had failed
	Lost    bool          // it stands for the call as a whole, and no later one makes up for it; see Lost
}

// like reports whether the success of one call makes up for the failure of the other.
func (c *Failure) like(other *Failure) bool {
	return c.Service == other.Service && c.Lost == other.Lost
}

// over is what failed points to once the request has ended. Calls that are made later, as by work that goes on after
// the answer, say nothing about it.
var over = new([]Failure)

// Failed notes that the last call to a service has failed or was refused.
func (r *Request) Failed(c Failure) { r.note(c, true) }

// Succeeded notes that the last call to a service has succeeded.
func (r *Request) Succeeded(service string) {
	if r != nil && r.failed.Load() != nil {
		r.note(Failure{Service: service}, false)
	}
}

// Unsure notes that a call made for the request has ended without success, and that nobody knows whose fault that
// is. So the server must not say that no call of its own has failed.
func (r *Request) Unsure() {
	if r != nil {
		r.unsure.Store(true)
	}
}

func (r *Request) note(c Failure, failed bool) {
	for r != nil {
		old := r.failed.Load()
		if old == over {
			return
		}
		var had, has []Failure
		if old != nil {
			had = *old
		}
		known := false
		for _, x := range had {
			if !x.like(&c) {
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

// End ends the request, and returns the calls that had failed by then. sure says that the request had not ended before, and that it
// is known of all other calls that they have not failed.
func (r *Request) End() (failed []Failure, sure bool) {
	if r == nil {
		return nil, false
	}
	old := r.failed.Swap(over)
	if old != nil {
		failed = *old
	}
	return failed, old != over && !r.unsure.Load()
}

// Breakers tell how each attempt has ended. They know neither of answers that fail after they have begun, nor of calls that are
// made at the same time. The methods below tell of these.

// Lost notes that a call to a service has failed for good. An attempt that succeeds makes up for those before it, which is right
// for retries. But a request may need the answers to several calls that are made at the same time, and then nothing makes up for
// the one that is missing.
func (r *Request) Lost(service string) {
	r.Failed(Failure{Service: service, Lost: true, Maybe: true})
}

// Broke notes that an answer of a service has broken off. because is what it has said about that; see Failure.Below.
func (r *Request) Broke(service, because string) {
	r.Failed(Failure{Service: service, Below: because})
	r.Lost(service)
}

// atOnce is how close to the end of its time somebody fails who was waiting at that moment. Who was busy with something else
// finds out later, and a server that is told the deadline ends a little earlier.
const atOnce = 50 * time.Millisecond

// RanOut notes that somebody got no more of an answer of a service because ctx has ended. If that was for its deadline, which
// came while he was waiting, the service is the likely reason. Nobody can be sure, so it is not named.
func (r *Request) RanOut(ctx context.Context, service string) {
	if until, ok := ctx.Deadline(); ok && time.Since(until).Abs() <= atOnce {
		r.Failed(Failure{Service: service, Maybe: true})
	}
}
