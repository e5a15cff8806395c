package failoverhttp

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// This file decides which of several stacked transports guards a request, and applies the quotas and
// the retry settings of the others. They communicate through the request's context, because the
// wrappers between them may be opaque.
//
// To guard a request is to send it through one's group, with its retries and breakers. An inner
// transport claims a request if it guards it in place of the outer one.

// handoff is the context of a request that a Transport gives to its base. It describes the attempt or
// health check to the transports and the poolSelector below.
type handoff struct {
	context.Context
	from  *Transport
	sent  *http.Request
	pools *connPools        // nil if the request is no attempt; see Transport.delegate
	via   http.RoundTripper // the pool that was chosen among pools
	trace *connTrace        // may be nil
	host  string            // the endpoint's Host

	call     *exchange // nil if the request is no attempt
	endpoint string

	routed      bool                      // the URL is that of an endpoint, and not the caller's
	internal    bool                      // the endpoint is Internal
	retryWanted atomic.Bool               // a transport below would retry the response
	claimedBy   atomic.Pointer[Transport] // the transport below that guards the request instead
}

type handoffKey struct{}

// Value implements context.Context.
func (h *handoff) Value(key any) any {
	if key == (handoffKey{}) {
		return h
	}
	return h.Context.Value(key)
}

// send makes h the context of r, which the caller must own, and gives r to the base.
func (h *handoff) send(r *http.Request) (*http.Response, error) {
	h.Context, h.sent = r.Context(), r
	*r = *r.WithContext(h)
	httpstack.Tag(r, "murmuration attempt")
	return h.from.base.RoundTrip(r)
}

// handoffOf returns the nearest handoff in the context of r, or nil. same reports whether r is the
// request that was handed off, as opposed to one that only uses its context.
func handoffOf(r *http.Request) (h *handoff, same bool) {
	h, _ = r.Context().Value(handoffKey{}).(*handoff)
	return h, h != nil && httpstack.Same(h.sent, r)
}

// guardOf returns the handoff of the outer transport that guards a request for a host that t serves,
// or nil if t guards it. The outermost such transport does, unless the request would then miss the
// endpoints or settings that were made for its host.
func (t *Transport) guardOf(r *http.Request) *handoff {
	h, same := handoffOf(r)
	switch {
	case h == nil:
		return nil
	case !same: // A wrapper has made a request of its own.
	case t.anyHost:
		return h
	case h.routed:
		if h.from.group.Service() == t.group.Service() || h.from.lists(r.URL) || !t.isAlias(r.URL) {
			return h
		}
		keyed := h.call != nil && h.call.byKey
		if keyed && access.To(t.group).HasSeveralServers() { // An outer retry could reach another of them.
			h.claimedBy.Store(t)
		}
	case h.from.anyHost || t.hasEndpointURLs():
		h.claimedBy.Store(t)
	default:
		return h
	}
	h.trace.beginNestedCall()
	return nil
}

// hasEndpointURLs reports whether t may send a request to another URL than its own.
func (t *Transport) hasEndpointURLs() bool {
	return slices.ContainsFunc(access.To(t.group).Endpoints(), func(e startup.Endpoint) bool { return e.URL != "" })
}

// lists reports whether the host of u was named in Only, Hosts or Groups.
func (t *Transport) lists(u *url.URL) bool { return t.only != nil && t.serves(u) }

// isAlias reports whether the host of u is a name for t's group and not the address of one of its
// endpoints, so that only t can deliver a request for it. Without Only, that name is the service's.
func (t *Transport) isAlias(u *url.URL) bool {
	if !t.lists(u) && u.Hostname() != t.group.Service() {
		return false
	}
	return !slices.ContainsFunc(access.To(t.group).Endpoints(), func(e startup.Endpoint) bool { return leadsTo(e.URL, u) })
}

// transportBelow returns the visible transport in a base that was set up for the host o of r, or nil.
func transportBelow(base http.RoundTripper, r *http.Request, o origin) *Transport {
	for rt := range layers(base) {
		switch rt := rt.(type) {
		case *Transport:
			if rt.serves(r.URL) && !rt.leftGroup(r) {
				return rt
			}
		case *PerHost:
			if t, ok := lookUp(rt.fixed, o); ok {
				return t
			}
		}
	}
	return nil
}

// These are the values of Transport.claims: which of its requests are claimed by a transport below
// an opaque wrapper.
const (
	claimsNone = iota
	claimsAll
	claimsSome // the wrapper chooses, for example by the path
)

// delegate sends a request unguarded, because a transport below has claimed all earlier ones. Until
// t has learned that, its own timeout, hedging and metrics apply as well.
func (t *Transport) delegate(r *http.Request) (*http.Response, error) {
	return httpquota.Send((*delegator)(t), r, t.quotasBeyond(t.claimant.Load(), r))
}

// delegator sends the requests of Transport.delegate, and notices if one is not claimed.
type delegator Transport

func (d *delegator) RoundTrip(r *http.Request) (*http.Response, error) {
	h := &handoff{from: (*Transport)(d)}
	resp, err := h.send(r.WithContext(r.Context()))
	if h.claimedBy.Load() == nil {
		d.claims.Store(claimsSome)
	}
	return resp, err
}

// passOn sends a request that the sender of h guards.
func (t *Transport) passOn(h *handoff, r *http.Request) (*http.Response, error) {
	if r.Pattern == httpstack.HealthCheckTag {
		return t.base.RoundTrip(r)
	}
	quotas := t.quotasFor(r)
	retries := t.wouldAddRetries(h, r)
	hasEffect := len(quotas) > 0 || retries || t.choosesResponses()
	if !hasEffect || !t.isMeantFor(r.URL) {
		return t.base.RoundTrip(r)
	}
	due := h.unpaid(quotas)
	// A call of t's group would acquire a shared quota again, and could wait for its own slot.
	if retries && len(due) == len(quotas) && t.keepsPath(r.URL) {
		return t.retryWithin(h, r)
	}
	resp, err := httpquota.Send(t.base, r, due)
	if err != nil || resp == nil {
		return resp, err
	}
	if h.from.choosesResponses() {
		return resp, nil
	}
	if resp.Request == nil { // RetryResponse may need it.
		resp.Request = r
	}
	closeOnPanic(resp.Body, func() {
		if t.wantsRetry(resp, resp.StatusCode) {
			h.retryWanted.Store(true)
		}
	})
	return resp, nil
}

// isMeantFor reports whether t's settings concern the host of u. A Transport without Only also sees
// the attempts of unrelated services above it.
func (t *Transport) isMeantFor(u *url.URL) bool {
	if t.perHost || t.lists(u) {
		return true
	}
	return slices.ContainsFunc(access.To(t.group).Endpoints(), func(e startup.Endpoint) bool { return leadsTo(e.URL, u) })
}

// keepsPath reports whether t has an endpoint at which a request for u would keep its host and path.
func (t *Transport) keepsPath(u *url.URL) bool {
	return slices.ContainsFunc(access.To(t.group).Endpoints(), func(e startup.Endpoint) bool {
		return e.URL == "" || leadsTo(e.URL, u) && parseBase(e.URL).escaped == ""
	})
}

// leadsTo reports whether an endpoint with the given URL sends a request for u to the host of u.
func leadsTo(endpoint string, u *url.URL) bool {
	return endpoint == "" || sameHost(u, u.Scheme, parseBase(endpoint).host)
}

// choosesResponses reports whether the program has set which responses t retries.
func (t *Transport) choosesResponses() bool { return t.RetryStatus != nil || t.RetryResponse != nil }

// wantsRetry reports whether such a setting asks for a retry of resp, which counts as the status code.
func (t *Transport) wantsRetry(resp *http.Response, code int) bool {
	if t.RetryResponse != nil {
		return resp.StatusCode != http.StatusSwitchingProtocols && t.RetryResponse(resp)
	}
	return t.RetryStatus != nil && code >= http.StatusBadRequest && t.RetryStatus(code)
}

// isOnlyAttempt reports whether h belongs to a call that is limited to one attempt.
func (h *handoff) isOnlyAttempt() bool {
	return h.call != nil && access.To(h.call.group).SingleAttempt(h)
}

// wouldAddRetries reports whether t may retry a request that the sender of h does not.
func (t *Transport) wouldAddRetries(h *handoff, r *http.Request) bool {
	switch {
	case h.call == nil, h.from.group == t.group:
		return false
	case isBehindDefault(h.from.base): // The program has not chosen t for these requests.
		return false
	case h.call.idempotent && !h.isOnlyAttempt():
		return false
	case access.To(t.groupFor(r)).SingleAttempt(r.Context()):
		return false
	}
	if repeatable, _ := t.mayRepeat(r); repeatable {
		return true
	}
	if h.from.ResendStatus != nil && !h.isOnlyAttempt() {
		return false
	}
	return t.ResendStatus != nil
}

// isBehindDefault reports whether requests reach the next transport in a base only by way of
// http.DefaultTransport.
func isBehindDefault(base http.RoundTripper) bool {
	for rt := range layers(base) {
		switch rt.(type) {
		case *httpstack.Default:
			return true
		case *Transport, *PerHost:
			return false
		}
	}
	return false
}

var errInnerRetries = errors.New("the transport above it does not retry them; to send a request only once, use retry.WithMaxAttempts")

// retryWithin makes a call of t's group within the attempt h.
func (t *Transport) retryWithin(h *handoff, r *http.Request) (*http.Response, error) {
	h.from.innerRetryWarning.Do(func() {
		access.To(h.from.group).LogWarning("failoverhttp: an inner transport may retry requests", errInnerRetries)
	})
	h.trace.beginNestedCall()
	if h.canFailOver() { // A wait would keep the call from the other endpoints.
		r = r.WithContext(retry.WithFailFast(r.Context()))
	}
	return t.guard(r, h)
}

// canFailOver reports whether the attempt h, which may be nil, has other endpoints to go to.
func (h *handoff) canFailOver() bool {
	return h != nil && access.To(h.call.group).HasSeveralEndpoints()
}

// groupFor returns t's group, or the route that r belongs to.
func (t *Transport) groupFor(r *http.Request) *failover.Group {
	if t.Route == nil {
		return t.group
	}
	return t.group.Route(t.Route(r))
}

// quotasFor returns t's quotas for a request that keeps its URL.
func (t *Transport) quotasFor(r *http.Request) []*quota.Limiter {
	if !access.To(t.group).HasQuotas() {
		return nil
	}
	return access.To(t.group).QuotasAt(func(_, endpoint string) bool { return leadsTo(endpoint, r.URL) })
}

// quotasBeyond returns those of t's quotas for r that the transport below it does not acquire itself.
func (t *Transport) quotasBeyond(inner *Transport, r *http.Request) []*quota.Limiter {
	quotas := t.quotasFor(r)
	if len(quotas) == 0 {
		return nil
	}
	due := without(quotas, inner.quotasFor(r))
	return slices.DeleteFunc(due, access.To(inner.group).AlwaysCharges) // An alias matches no endpoint.
}

// unpaid returns those of the quotas that the groups above have not acquired for the attempt h.
func (h *handoff) unpaid(quotas []*quota.Limiter) []*quota.Limiter {
	if len(quotas) == 0 || h == nil || h.call == nil {
		return quotas
	}
	paid := access.To(h.call.group).QuotasAt(func(name, _ string) bool { return name == h.endpoint })
	return h.call.outer.unpaid(without(quotas, paid))
}

func without(all, others []*quota.Limiter) []*quota.Limiter {
	return slices.DeleteFunc(slices.Clone(all), func(l *quota.Limiter) bool { return l != nil && slices.Contains(others, l) })
}
