package attempts

import (
	"context"
	"sync/atomic"
	"time"
)

// permitLifetime is how long an attempt shares its admission with nested calls. A longer attempt,
// such as a stream, must not exempt all later calls from the breaker.
const permitLifetime = 10 * time.Second

// Permit says that an endpoint has admitted an attempt while it was restricting calls. Calls to the
// same endpoint that are made with the attempt's context need no admission of their own.
type Permit struct {
	endpoint any
	group    any // to which the endpoint belongs; may be nil
	began    time.Duration
	outer    *Permit
	ended    atomic.Bool
}

// NewPermit returns the Permit of an attempt that begins now. t are the Terms of its caller.
func NewPermit(t *Terms, endpoint, group any, now time.Duration) *Permit {
	p := &Permit{endpoint: endpoint, group: group, began: now, outer: t.permit}
	for p.outer != nil && p.outer.ended.Load() {
		p.outer = p.outer.outer
	}
	return p
}

// End records that the attempt is over.
func (p *Permit) End() { p.ended.Store(true) }

// WithPermit returns the context of an attempt that has a Permit.
func WithPermit(ctx context.Context, p *Permit) context.Context {
	c := &Context{Context: ctx, terms: *Of(ctx)} // for Begin to complete
	c.terms.permit = p
	return c
}

// Nested reports whether the calls are made within an attempt that has had a Permit.
func (t *Terms) Nested() bool { return t.permit != nil }

// Permits reports whether the calls are made within an attempt whose Permit still holds, at the
// given endpoint or at any endpoint of the given group.
func (t *Terms) Permits(at any, now time.Duration) bool {
	for p := t.permit; p != nil; p = p.outer {
		if p.endpoint != at && p.group != at {
			continue
		}
		if !p.ended.Load() && now-p.began < permitLifetime {
			return true
		}
	}
	return false
}
