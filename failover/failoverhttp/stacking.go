package failoverhttp

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
)

// This file decides which of several stacked transports guards a request. They communicate through
// the request's context, because the wrappers between them may be opaque.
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
