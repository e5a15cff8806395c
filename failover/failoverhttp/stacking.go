package failoverhttp

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
)

// This file decides which of several stacked transports guards a request. They communicate through
// the request's context, because the wrappers between them may be opaque.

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

	routed  bool        // the URL is that of an endpoint, and not the caller's
	claimed atomic.Bool // a transport below guards the request instead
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

// takes reports whether t guards a request for a host that it serves. The outermost such transport
// does, unless the request would then miss the endpoints or settings that were made for its host.
func (t *Transport) takes(r *http.Request) bool {
	h, same := handoffOf(r)
	switch {
	case h == nil:
		return true
	case !same:
	case h.routed:
		if h.from.group.Service() == t.group.Service() || h.from.lists(r.URL) || !t.isAlias(r.URL) {
			return false
		}
	case h.from.anyHost || slices.ContainsFunc(startup.Endpoints(t.group), func(e startup.Endpoint) bool { return e.URL != "" }):
		h.claimed.Store(true)
	default:
		return false
	}
	h.trace.beginNestedCall()
	return true
}

// lists reports whether the host of u was named in Only, Hosts or Groups.
func (t *Transport) lists(u *url.URL) bool { return t.only != nil && t.serves(u) }

// isAlias reports whether the host of u is a name for t's group and not the address of one of its
// endpoints, so that only t can deliver a request for it. Without Only, that name is the service's.
func (t *Transport) isAlias(u *url.URL) bool {
	return (t.lists(u) || u.Hostname() == t.group.Service()) && !slices.ContainsFunc(startup.Endpoints(t.group), func(e startup.Endpoint) bool {
		return e.URL == "" || sameHost(u, u.Scheme, parseBase(e.URL).host)
	})
}

// hasGroupFor reports whether a visible transport in a base was set up for the host o of r.
func hasGroupFor(base http.RoundTripper, r *http.Request, o origin) (found bool) {
	for rt := range layers(base) {
		switch rt := rt.(type) {
		case *Transport:
			found = rt.serves(r.URL) && !rt.leftGroup(r)
		case *PerHost:
			_, found = lookUp(rt.fixed, o)
		}
		if found {
			break
		}
	}
	return found
}

// These are the values of Transport.claims: which of its requests are claimed by a transport below
// an opaque wrapper.
const (
	claimsNone = iota
	claimsAll
	claimsSome // the wrapper chooses, for example by the path
)

// delegate sends a request unguarded, because a transport below has claimed all earlier ones. Until
// it has learned that, t's own timeout, hedging and metrics apply as well.
func (t *Transport) delegate(r *http.Request) (*http.Response, error) {
	h := &handoff{from: t}
	resp, err := h.send(r.WithContext(r.Context()))
	if !h.claimed.Load() {
		t.claims.Store(claimsSome)
	}
	return resp, err
}
