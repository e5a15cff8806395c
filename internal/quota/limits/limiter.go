// Package limits defines the types through which other packages use and report on rate limiters:
// the limit, its state, errors, hooks, and the interface by which a call acquires quota. The
// implementation stays behind interfaces, so programs without a quota do not link it.
package limits

import (
	"context"
	"time"
)

// Limiter is a quota.Limiter.
type Limiter struct {
	limiter
	begin Beginner
}

// Beginner acquires several Limiters for one call. It implements Begin and Try.
type Beginner func(ctx context.Context, all []*Limiter, try bool) (c Ticket, wait time.Duration, err error)

// limiter has the methods of a Limiter.
type limiter interface {
	// Name returns the quota's name.
	Name() string
	// SetLimit replaces the limit. The zero Limit is learned from the provider. In a cluster, set
	// it in all replicas.
	SetLimit(limit Limit) error
	// Explain returns this process's view of the quota, including who decides its share.
	Explain() State
	// Close tells the cluster that this process no longer uses the quota. It does not affect later
	// calls.
	Close()

	// Allow reports whether a call is admitted now. It never waits.
	Allow() bool
	// AllowN is Allow for a call that costs n.
	AllowN(n int) bool
	// Wait waits until a call is admitted. Calls are admitted in the order of their arrival. If ctx
	// ends first, or its deadline is too close, Wait returns an *Error and uses no quota.
	Wait(ctx context.Context) error
	// WaitN is Wait for a call that costs n. If n exceeds the burst, the call waits for a full
	// bucket, and later calls wait until its debt is repaid. If n exceeds the whole limit, the
	// provider would never accept the call, and WaitN returns an *Error at once.
	WaitN(ctx context.Context, n int) error
	// Reserve reserves a position in the wait queue for a call.
	Reserve() *Reservation
	// ReserveN is Reserve for a call that costs n.
	ReserveN(n int) *Reservation
	// Release reports the end of a call that Allow or Wait has admitted. Only a concurrency limit
	// needs it; otherwise it does nothing.
	Release()
	// ReleaseN is Release for a call that costs n.
	ReleaseN(n int)

	// Expect returns a context whose calls cost n when a failover.Group or a quotahttp.Transport
	// acquires the quota. Otherwise each attempt costs 1.
	Expect(ctx context.Context, n int) (context.Context, *Expected)
	// Heard records the provider's rate limit status. A failover.Group and a quotahttp.Transport do
	// that for each response, so only other callers need it.
	Heard(s Status)
}

// New returns a Limiter with these methods.
func New(l limiter, begin Beginner) *Limiter { return &Limiter{l, begin} }

// Impl returns the implementation that was passed to New.
func Impl(l *Limiter) any { return l.limiter }

// Closed reports whether l has been closed. It is no method, to keep it out of the public API.
func Closed(l *Limiter) bool {
	impl, ok := l.limiter.(interface{ Closed() bool })
	return ok && impl.Closed()
}

// Reservation is a quota.Reservation.
type Reservation struct{ reservation }

type reservation interface {
	// OK reports whether the call will be admitted, now or later. It is false if the wait would
	// exceed Config.MaxWait.
	OK() bool
	// Delay returns how long the call must wait if nothing changes. In a cluster the wait may
	// become shorter or longer, so Wait is more exact.
	Delay() time.Duration
	// Wait waits until the call is admitted. If ctx ends first, Wait cancels the reservation and
	// returns an *Error.
	Wait(ctx context.Context) error
	// Cancel returns the reserved quota. Use it if the call is not made.
	Cancel()
	// Settle replaces the expected cost of the call with its actual cost n.
	Settle(n int)
	// Release reports the end of the call. Only a concurrency limit needs it; otherwise it does
	// nothing.
	Release()
}

// NewReservation returns a Reservation with these methods.
func NewReservation(r reservation) *Reservation { return &Reservation{r} }

// Expected is a quota.Expected.
type Expected struct{ expected }

type expected interface {
	// Settle sets the actual cost of the call, or of its last attempt if there were several. It
	// does nothing for a call that was not sent or that the provider rejected, because such a call
	// does not count against the quota.
	Settle(n int)
}

// NewExpected returns an Expected with these methods.
func NewExpected(e expected) *Expected { return &Expected{e} }
