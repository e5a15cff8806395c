package failoverhttp

import (
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// This file applies the quotas and the retry settings of a transport to the requests that another
// one in its stack guards.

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
		if t.wantsRetry(resp) {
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

// wantsRetry reports whether such a setting asks for a retry of resp.
func (t *Transport) wantsRetry(resp *http.Response) bool {
	if t.RetryResponse != nil {
		return resp.StatusCode != http.StatusSwitchingProtocols && t.RetryResponse(resp)
	}
	return t.RetryStatus != nil && resp.StatusCode >= http.StatusBadRequest && t.RetryStatus(resp.StatusCode)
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
