package attempts

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// MaxPrevious is the largest number of earlier attempts that this process sends to others, or
// accepts from them.
const MaxPrevious = 10

// attemptInfo identifies the attempt that a context belongs to.
type attemptInfo struct {
	hedges, probes depth // how many hedges and probes enclose the context; see IsHedge

	// The remaining fields expire after retryStateExpiry.
	previous  int8          // earlier attempts, including those of upstream hops
	untrusted bool          // previous comes from an untrusted client
	number    int32         // of the attempt; 0 if there is none after the first
	began     time.Duration // by clock.Now; 0 if nothing came before
}

// depth is the nesting depth of hedges or probes. It matters only whether it is 0 and whether it
// differs from the depth of the call, so it wraps from 255 to 1.
type depth uint8

func (d *depth) deepen() { *d = *d%math.MaxUint8 + 1 }

// retryStateExpiry is how long the work within a retry counts as repeated work. What it does later
// is new: a stream, or a consumer that has reconnected, may run for days.
const retryStateExpiry = 10 * time.Second

func (t *attemptInfo) expired() bool { return t.began != 0 && clock.Now()-t.began >= retryStateExpiry }

// current returns t without the fields that have expired.
func (t *attemptInfo) current() attemptInfo {
	if t.expired() {
		return attemptInfo{hedges: t.hedges, probes: t.probes}
	}
	return *t
}

// forRetry returns the attemptInfo for attempt n, above 1, of a call that is made within t.
func (t *attemptInfo) forRetry(n int, now time.Duration) attemptInfo {
	next := t.current()
	next.number = int32(n)
	next.previous = int8(min(int(next.previous)+n-1, MaxPrevious))
	next.began = now
	return next
}

// InRetry reports whether the calls are part of a retry, by this process or by a trusted client.
func (t *Terms) InRetry() bool {
	return t.attempt.previous > 0 && !t.attempt.untrusted && t.Previous() > 0
}

// Previous returns how many attempts came before; see retry.Previous.
func (t *Terms) Previous() int { return int(t.attempt.current().previous) }

// Number returns the number of the attempt, so that a breaker inside a retry loop can tell retries
// from first attempts.
func (t *Terms) Number() int { return max(int(t.attempt.current().number), 1) }

// serving is the context of a request that is being served.
type serving struct {
	carrier
	request *Request // own, unless an outer context has one already
	own     Request

	ownDeadline   bool   // see MarkOwnDeadline
	timeoutMillis uint32 // see SetClientTimeout; 0 if unknown
}

// Serve returns the context for serving a request that had n previous attempts; see
// retry.WithPrevious. untrusted says that n comes from an untrusted client.
func Serve(ctx context.Context, n int, untrusted bool) context.Context {
	s := new(serving)
	t := s.derive(ctx)
	s.request = cmp.Or(t.Request(), &s.own)
	if outer := t.serving; outer != nil && outer.ownDeadline {
		outerDeadline, _ := Deadline(outer)
		deadline, _ := Deadline(ctx)
		s.ownDeadline = deadline.Equal(outerDeadline)
	}
	t.serving = s
	t.bounded = nil
	t.attempt = t.attempt.current()
	if n = min(n, MaxPrevious); n > int(t.attempt.previous) || n == int(t.attempt.previous) && !untrusted {
		t.attempt.previous, t.attempt.untrusted = int8(n), untrusted
	}
	if t.attempt.previous > 0 {
		t.attempt.began = clock.Now()
	}
	return s
}

// Request returns the request for which the calls are made, or nil if there is none.
func (t *Terms) Request() *Request {
	if t.serving == nil {
		return nil
	}
	return t.serving.request
}

// MarkOwnDeadline records that the server has chosen the deadline of ctx, which must be a result of
// Serve that is not in use yet. Otherwise that deadline counts as the client's.
func MarkOwnDeadline(ctx context.Context) { Of(ctx).serving.ownDeadline = true }

// SetClientTimeout records how much time the client has given the request of ctx, which must be a
// result of Serve that is not in use yet.
func SetClientTimeout(ctx context.Context, timeout time.Duration) {
	if s, ok := ctx.(*serving); ok {
		s.timeoutMillis = uint32(min(max(timeout.Milliseconds(), 0), math.MaxUint32))
	}
}

// RequestAge returns for how long the incoming request has been served. That follows from its client's
// timeout, so that no request has to read the clock for it. It is unknown without such a timeout.
func (t *Terms) RequestAge() (age time.Duration, known bool) {
	s := t.serving
	if s == nil || s.ownDeadline || s.timeoutMillis == 0 {
		return 0, false
	}
	deadline, known := Deadline(s)
	return time.Duration(s.timeoutMillis)*time.Millisecond - time.Until(deadline), known
}

// IsClientDeadline reports whether until, the deadline of the context, is that of the incoming
// request, and so was chosen by its client.
func (t *Terms) IsClientDeadline(until time.Time) bool {
	if t.serving == nil || t.serving.ownDeadline {
		return false
	}
	its, ok := Deadline(t.serving)
	return ok && until.Equal(its)
}
