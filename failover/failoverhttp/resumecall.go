package failoverhttp

import (
	"context"
	"errors"
	"net/http"
	"time"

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

// resumeBackoff counts the continuations since a download last advanced by minProgressBytes.
type resumeBackoff struct {
	resumedAt  int64
	shortParts int
}

// next records a break at an offset, and returns the longest delay before the continuation. It
// returns false if there should be none.
func (p *resumeBackoff) next(offset int64) (delay time.Duration, ok bool) {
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
		delay, ok := d.backoff.next(d.offset)
		if !ok {
			return errors.New("it keeps breaking without progress")
		}
		if err := d.pause(d.jitter(delay)); err != nil {
			return err
		}
	}
	hint := attempts.Hint{Group: d.group, Endpoint: d.endpoint, Avoid: broke}
	err := d.continueFrom(d.redirects.link, hint)
	if err == nil || d.callerGone() || !d.redirects.redirected() {
		return err
	}
	return d.continueFrom(d.redirects.first, hint) // A signed link may have expired.
}

// continueFrom gets the next part by repeating req.
//
// The first call may use any endpoint, and waits like any call. An endpoint that cannot continue the
// download is then excluded, and the download waits for the others by itself. The group's queue
// cannot do that, because the successes of the excluded endpoint would release the call.
func (d *download) continueFrom(req *http.Request, hint attempts.Hint) error {
	group := access.To(d.group)
	giveUpAt := time.Now().Add(group.OutageWait(d.ctx))
	delay := firstResumeDelay
	var excluded []string
	for {
		call := &attempts.Continuation{Excluded: excluded}
		hint.Continuation = call
		failure := d.continueAt(req, hint)
		switch {
		case failure == nil:
			return nil
		case d.callerGone():
			return failure.err
		case failure.transient && len(excluded) > 0:
			wait := max(d.jitter(delay), failure.retryAfter)
			if time.Until(giveUpAt) < wait {
				return failure.err
			}
			if err := d.pause(wait); err != nil {
				return err
			}
			delay = min(2*delay, maxRepeatDelay)
			hint.Avoid = false
		case failure.transient && call.SentTo == hint.Endpoint:
			return failure.err // The call has already waited for the endpoint that has the content.
		case !group.HasEndpointBesides(excluded, call.SentTo):
			return failure.err
		default:
			excluded = append(excluded, call.SentTo)
		}
	}
}

// continuationFailure says why a call has not delivered the next part.
type continuationFailure struct {
	err        error
	transient  bool // the endpoint is unavailable, and may have the content
	retryAfter time.Duration
}

// continueAt makes one call for the next part.
func (d *download) continueAt(req *http.Request, hint attempts.Hint) *continuationFailure {
	resp, link, err := d.request(req, hint)
	if err != nil {
		return &continuationFailure{err: err, transient: true}
	}
	endpoint := d.endpoint
	err = d.join(resp)
	if err == nil {
		d.redirects.link = link
		return nil
	}
	d.endpoint = endpoint
	_ = resp.Body.Close()
	retryAfter, _ := retryafter.Read(resp.Header, time.Now())
	return &continuationFailure{err: err, transient: isTransient(resp.StatusCode), retryAfter: retryAfter}
}

// request asks for the next part and follows redirects. It also returns the request that has got the
// response.
func (d *download) request(req *http.Request, hint attempts.Hint) (*http.Response, *http.Request, error) {
	for range maxRedirects + 1 {
		out := req.Clone(d.callContext(hint))
		if out.Header == nil {
			out.Header = http.Header{}
		}
		d.content.askFrom(out.Header, d.offset-int64(len(d.tail)))
		resp, err := d.send(out)
		if err != nil {
			return nil, nil, err
		}
		next := d.redirects.follow(req, resp)
		if next == nil {
			return resp, req, nil
		}
		_ = resp.Body.Close()
		req = next
		hint.Endpoint, hint.Avoid = "", false // The redirect says where the next request begins.
	}
	return nil, nil, errors.New("it is redirected too often")
}

// callContext returns the context of a call for the next part.
func (d *download) callContext(hint attempts.Hint) context.Context {
	untimed := access.To(d.group).AttemptTimeout(d.ctx) == 0
	return attempts.With(d.ctx, func(t *attempts.Terms) {
		t.Hint = &hint
		t.Unhedged = true // Continuation.SentTo must name the endpoint of the response.
		if len(hint.Continuation.Excluded) > 0 {
			t.FailFast = true
		}
		if untimed && d.stallTimeout > 0 {
			t.Timeout = d.stallTimeout
		}
	})
}

// send is RoundTrip with the timeout of an attempt also for a request that has left the group, and so
// has no attempts.
func (d *download) send(req *http.Request) (*http.Response, error) {
	if d.stallTimeout <= 0 || !isUnguarded(d.via, req) {
		return d.via.RoundTrip(req)
	}
	ctx, cancel := context.WithCancelCause(req.Context()) // Otherwise it ends with the download.
	timer := time.AfterFunc(d.stallTimeout, func() { cancel(errStalled) })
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
	if deadline, limited := d.ctx.Deadline(); limited {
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

// noteContinuation records the endpoint of an attempt if its call continues a download.
func (x *exchange) noteContinuation(endpoint string) {
	if call := attempts.Of(x.ctx).Hint.ContinuationIn(x.group); call != nil {
		call.SentTo = endpoint
	}
}
