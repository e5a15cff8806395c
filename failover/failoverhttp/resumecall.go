package failoverhttp

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// This file decides when and at which endpoint a download continues.

const (
	// A download ends after maxShortParts continuations in a row that each break within
	// minProgressBytes. The first one follows at once. The delay then grows from firstResumeDelay by
	// resumeDelayFactor, so that they span a fault of 5 to 10 s.
	maxShortParts     = 5
	minProgressBytes  = 64 << 10
	firstResumeDelay  = 125 * time.Millisecond
	resumeDelayFactor = 4

	// maxRepeatDelay caps the backoff between the calls with which a download waits for an endpoint.
	maxRepeatDelay = time.Second

	// resumeDelayDivisor limits each delay to a part of the time until the deadline.
	resumeDelayDivisor = 4
)

// resumeBackoff tracks the continuations since a download last advanced.
type resumeBackoff struct {
	resumedAt  int64
	shortParts int

	source   string   // the endpoint of the last part that has added a byte, or else of the first one
	empty    []string // other endpoints whose parts have broken since then without adding one
	excluded []string // those of them that have done so twice
}

// next records a break at an endpoint and an offset, and returns the longest delay before the
// continuation. It returns false if there should be none.
func (p *resumeBackoff) next(endpoint string, offset int64) (delay time.Duration, ok bool) {
	switch {
	case offset > p.resumedAt, p.shortParts == 0:
		p.source = endpoint
		p.empty = nil
		p.excluded = nil
	case endpoint == p.source:
	case slices.Contains(p.empty, endpoint):
		p.excluded = append(p.excluded, endpoint)
	default:
		p.empty = append(p.empty, endpoint)
	}
	if offset-p.resumedAt >= minProgressBytes {
		p.shortParts = 0
	}
	p.resumedAt = offset
	p.shortParts++
	for range p.shortParts - 1 {
		delay = max(resumeDelayFactor*delay, firstResumeDelay)
	}
	return delay, p.shortParts <= maxShortParts
}

// resume gets the next part. broke is false if the last one was a complete range.
func (d *download) resume(broke bool) error {
	if broke {
		delay, ok := d.backoff.next(d.endpoint, d.offset)
		if !ok {
			return errors.New("it keeps breaking without progress")
		}
		if err := d.pause(d.jitter(delay)); err != nil {
			return err
		}
	}
	wait := outageWait{until: time.Now().Add(access.To(d.group).OutageWait(d.ctx))}
	hint := attempts.Hint{Endpoint: d.endpoint, Avoid: broke}
	for {
		failure := d.continueFrom(d.redirects.link, hint, &wait)
		if failure == nil {
			return nil
		}
		mayRecover := failure.isUnwaited()
		if d.redirects.redirected() && !d.callerGone() { // A signed link may have expired.
			failure = d.continueFrom(d.redirects.first, hint, &wait)
		}
		if failure == nil {
			return nil
		}
		if !mayRecover && !failure.isUnwaited() {
			return failure.err
		}
		if err := d.await(&wait, failure); err != nil {
			return err
		}
	}
}

// outageWait is the state of a download that waits for a server by itself.
type outageWait struct {
	until time.Time
	delay time.Duration // the last one
}

// await waits for the next call after a failure, or returns the error with which the download ends.
func (d *download) await(w *outageWait, f *continuationFailure) error {
	w.delay = min(max(2*w.delay, firstResumeDelay), maxRepeatDelay)
	delay := max(d.jitter(w.delay), f.retryAfter)
	if d.callerGone() || time.Until(w.until) < delay {
		return f.err
	}
	if delay < time.Millisecond {
		return f.err // The delays shrink towards the deadline, and would end in a busy loop.
	}
	return d.pause(delay)
}

// continueFrom gets the next part by repeating req.
//
// The first call may use any endpoint, and waits like any call. An endpoint that cannot continue the
// download is then excluded, and the download waits for the others by itself. The group's queue
// cannot do that, because the successes of the excluded endpoint would release the call. With the
// default settings, the download waits for up to 15 s.
func (d *download) continueFrom(req *http.Request, hint attempts.Hint, wait *outageWait) *continuationFailure {
	excluded := slices.Clone(d.backoff.excluded)
	for {
		call := &attempts.Continuation{Excluded: excluded}
		hint.Continuation = call
		failure := d.continueAt(req, hint)
		switch {
		case failure == nil, d.callerGone(), failure.isUnwaited():
			return failure
		case failure.transient && len(excluded) > 0:
			if err := d.await(wait, failure); err != nil {
				return &continuationFailure{err: err}
			}
			hint.Avoid = false
		case failure.transient && call.SentTo == hint.Endpoint:
			return failure // The call has already waited for the endpoint that has the content.
		case !access.To(d.groupFor(req)).HasEndpointBesides(excluded, call.SentTo):
			return failure
		default:
			excluded = append(excluded, call.SentTo)
		}
	}
}

// continuationFailure says why a call has not delivered the next part.
type continuationFailure struct {
	err        error
	transient  bool // the server is unavailable, and may have the content
	unguarded  bool // a redirect has led out of the group, so the request had no retries
	retryAfter time.Duration
}

// isUnwaited reports whether waiting may help, and no group has tried that.
func (f *continuationFailure) isUnwaited() bool { return f.transient && f.unguarded }

// continueAt makes one call for the next part, and follows its redirects.
func (d *download) continueAt(req *http.Request, hint attempts.Hint) *continuationFailure {
	for range maxRedirects + 1 {
		unguarded := isUnguarded(d.via, req)
		resp, err := d.send(d.rangeRequest(req, hint), unguarded)
		if err != nil {
			return &continuationFailure{err: err, transient: true, unguarded: unguarded}
		}
		if next := d.redirects.follow(req, resp, d.t.ResumeRedirect); next != nil {
			_ = resp.Body.Close()
			req = next
			hint.Endpoint, hint.Avoid = "", false // The redirect says where the next request begins.
			continue
		}
		err = d.join(resp)
		if err == nil {
			d.redirects.link = req
			return nil
		}
		_ = resp.Body.Close()
		retryAfter, _ := retryafter.Read(resp.Header, time.Now())
		return &continuationFailure{err: err, transient: isTransient(resp.StatusCode), unguarded: unguarded, retryAfter: retryAfter}
	}
	return &continuationFailure{err: errors.New("it is redirected too often")}
}

// groupFor returns the group or the route that req belongs to.
func (d *download) groupFor(req *http.Request) *failover.Group {
	if d.t.serves(req.URL) {
		return d.t.groupFor(req)
	}
	return d.group
}

// rangeRequest returns a copy of req that asks for the next part.
func (d *download) rangeRequest(req *http.Request, hint attempts.Hint) *http.Request {
	group := d.groupFor(req)
	hint.Group = group
	untimed := access.To(group).AttemptTimeout(d.ctx) == 0
	out := req.Clone(attempts.With(d.ctx, func(t *attempts.Terms) {
		t.Hint = &hint
		if len(hint.Continuation.Excluded) > 0 {
			t.FailFast = true
		}
		if untimed && d.t.StallTimeout > 0 {
			t.Timeout = d.t.StallTimeout
		}
	}))
	if out.Header == nil {
		out.Header = http.Header{}
	}
	d.content.askFrom(out.Header, d.offset-int64(len(d.tail)))
	return out
}

// send is RoundTrip with StallTimeout also for an unguarded request, which has no attempts that a
// timeout could limit.
func (d *download) send(req *http.Request, unguarded bool) (*http.Response, error) {
	if d.t.StallTimeout <= 0 || !unguarded {
		return d.via.RoundTrip(req)
	}
	ctx, cancel := context.WithCancelCause(req.Context()) // Otherwise it ends with the download.
	timer := time.AfterFunc(d.t.StallTimeout, func() { cancel(attempts.ErrStalled) })
	defer timer.Stop()
	resp, err := d.via.RoundTrip(req.WithContext(ctx))
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return resp, err
}

// isUnguarded reports whether via passes req to its base without a call of a group.
func isUnguarded(via http.RoundTripper, req *http.Request) bool {
	t, ok := via.(*Transport)
	if p, perHost := via.(*PerHost); perHost {
		o, _ := originOf(req.URL)
		t, ok = lookUp(p.fixed, o)
	}
	return ok && (!t.serves(req.URL) || t.leftGroup(req))
}

// jitter returns a delay in the upper half of longest, or less if the deadline is near.
func (d *download) jitter(longest time.Duration) time.Duration {
	if deadline, limited := attempts.Deadline(d.ctx); limited {
		longest = max(min(longest, time.Until(deadline)/resumeDelayDivisor), 0)
	}
	return longest - random.N(longest/2+1)
}

// pause waits, and returns an error if the caller gives up.
func (d *download) pause(delay time.Duration) error {
	if delay == 0 {
		return nil
	}
	select {
	case <-time.After(delay):
		return nil
	case <-d.ctx.Done():
		return d.ctx.Err()
	case <-d.cancelChan:
		return context.Canceled
	}
}

// noteContinuation records the endpoint of an attempt or of the final response, if the call continues a
// download. A hedge may run at the same time, so the caller holds x.mu until all attempts have ended.
func (x *exchange) noteContinuation(endpoint string) {
	if !x.t.Resume {
		return
	}
	if call := attempts.Of(x.ctx).Hint.ContinuationIn(x.group); call != nil {
		call.SentTo = endpoint
	}
}
