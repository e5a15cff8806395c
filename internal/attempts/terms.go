// Package attempts is the contract between the code that sends attempts, such as failoverhttp, and the code that
// decides about them. On the way there, the context of an attempt says which attempt it is, and how long it may
// take. On the way back, its error says what became of it: whether it was sent, whether it arrived, and whose
// fault the failure is. Only the adapter that sent it knows that.
package attempts

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Terms are all that a context says about the calls that are made with it. They are one value, so that a call has to look for
// them only once, however long its chain of contexts is. They never change: a context that says something else has a copy.
type Terms struct {
	*Lasting // apart, so that the context of each attempt need not copy it

	// Of which attempt the context is. Calls made within that inherit all of it.
	tier    tier     // which one it is, and what came before
	bounded *Context // the attempt, if it has a timeout; nil again for a request that is served within it
	permit  *Permit  // nil unless it was admitted under a restriction
}

// Lasting is the part of the Terms that seldom changes from one attempt to the next.
type Lasting struct {
	// What the program wants, whatever is configured.
	Timeout  time.Duration // of each attempt; 0: as configured; negative: none
	Attempts int           // how many a call may make; 0: as configured
	Priority Priority
	LongPoll bool // calls wait for news, and may well end without any
	Unhedged bool
	FailFast bool // calls never wait in a queue

	// What adapters, servers and breakers say.
	Insists   bool       // the call has backed off by retry.Policy.KeepTrying, and may probe an open breaker early
	Stopwatch *Stopwatch // nil: all of an attempt's time counts
	until     *Until
	serving   *serving
	renew     *atomic.Bool // see Renew; nil: there is no need
}

type termsKey struct{}

// usual are the Terms of a context that says nothing.
var usual = Terms{Lasting: &Lasting{Priority: Priority{Most: criticality.CriticalPlus}}}

// Of returns the Terms of a context. They are never nil. Do not change them.
func Of(ctx context.Context) *Terms {
	if t, ok := ctx.Value(termsKey{}).(*Terms); ok {
		return t
	}
	return &usual
}

// IsKey reports whether key is the one by which contexts tell their Terms.
func IsKey(key any) bool { return key == (termsKey{}) }

// carrier is a context with Terms of its own. Other contexts embed one, to be a single allocation each.
type carrier struct {
	context.Context //nolint:containedctx // it is a context itself
	terms           Terms
	lasting         Lasting
}

// derive makes c a child of parent, and returns its Terms, which may be changed until c is used.
func (c *carrier) derive(parent context.Context) *Terms {
	c.Context, c.terms = parent, *Of(parent)
	c.lasting, c.terms.Lasting = *c.terms.Lasting, &c.lasting
	return &c.terms
}

// Value implements context.Context.
func (c *carrier) Value(key any) any {
	if IsKey(key) {
		return &c.terms
	}
	return c.Context.Value(key)
}

// With returns a context that has the Terms of ctx as change leaves them.
func With(ctx context.Context, change func(*Terms)) context.Context {
	c := new(carrier)
	change(c.derive(ctx))
	return c
}

// Max returns how many attempts a call may make. It is one if a client says that its request is itself a retry. That costs
// nobody but the client anything, whoever that is, and keeps retries from multiplying.
func (t *Terms) Max(configured int) int {
	if t.tier.now().told {
		return 1
	}
	return cmp.Or(t.Attempts, configured)
}

// Sheddable reports whether the calls are of a class that is shed first, and never waits.
func (t *Terms) Sheddable() bool { return t.Priority.Class > criticality.Critical }

// Limit returns the timeout of each attempt, or 0 if there is none.
func (t *Terms) Limit(configured time.Duration) time.Duration {
	if t.Timeout == 0 {
		return configured
	}
	return max(t.Timeout, 0)
}

// WithHedge marks a context as belonging to a hedge: an attempt that is sent while another one
// of the same call is under way.
func WithHedge(ctx context.Context) context.Context {
	return With(ctx, func(t *Terms) { t.tier.hedges.deepen() })
}

// IsHedge reports whether the attempt with context ctx is a hedge of the call that was made
// with the context call. It does not matter whether that call is itself made within a hedge.
func IsHedge(ctx, call context.Context) bool {
	n := Of(ctx).tier.hedges
	return n != 0 && n != Of(call).tier.hedges
}

// WithProbe returns the context of an attempt with which a breaker tests whether its endpoint has recovered.
func WithProbe(ctx context.Context) context.Context {
	c := &Context{Context: ctx, terms: *Of(ctx)}
	c.terms.tier.probes.deepen()
	return c
}

// IsProbe is IsHedge for probes. A probe may last for long and make many calls, such as one that has opened a stream.
func IsProbe(ctx, call context.Context) bool {
	n := Of(ctx).tier.probes
	return n != 0 && n != Of(call).tier.probes
}

// WithRenew returns the context of an attempt that had better use a new connection.
func WithRenew(ctx context.Context) context.Context {
	told := With(ctx, func(t *Terms) { t.renew = new(atomic.Bool) })
	return &Context{Context: ctx, terms: *Of(told)} // for Begin to complete
}

// Renew reports whether the attempt had better use a new connection. Only the first to ask is told, since calls to others that are made
// within the attempt inherit its context.
func (t *Terms) Renew() bool { return t.renew != nil && !t.renew.Swap(true) }
