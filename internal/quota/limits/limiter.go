// Package limits has what others than package quota need to know of quotas: what a vendor allows, what a process knows of it, and how a call
// takes from it. How members share it stays behind an interface. So programs without a quota link none of that.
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

// Beginner lets a call go that takes from several Limiters, for Begin or for Try.
type Beginner func(ctx context.Context, all []*Limiter, try bool) (c Ticket, wait time.Duration, err error)

// limiter has the methods of a Limiter.
type limiter interface {
	// Name returns the quota's name.
	Name() string
	// SetLimit replaces the limit. The zero Limit is learned from the vendor. In a cluster, set it in all replicas.
	SetLimit(limit Limit) error
	// Explain returns what this process knows of the quota, and who decides how much it may use.
	Explain() State
	// Close says that this process does not use the quota any more, so that a cluster can forget it. It changes nothing for later calls.
	Close()

	// Allow reports whether a call may go now. It never waits.
	Allow() bool
	// AllowN is Allow for a call that costs n.
	AllowN(n int) bool
	// Wait waits until a call may go. Calls go in the order in which they came. If ctx ends before it is the call's turn, or would end by
	// its deadline, Wait returns an *Error, and nothing is used.
	Wait(ctx context.Context) error
	// WaitN is Wait for a call that costs n. If that is more than the vendor allows at once, the call waits until everything is there, and
	// those behind it wait until its debt is paid. If it is more than the whole limit, the vendor would never accept the call, and WaitN
	// returns an *Error at once.
	WaitN(ctx context.Context, n int) error
	// Reserve takes a place in line for a call.
	Reserve() *Reservation
	// ReserveN is Reserve for a call that costs n.
	ReserveN(n int) *Reservation
	// Release says that a call has ended which Allow or Wait let go. A limit on calls at the same time needs that; with any other limit it
	// does nothing.
	Release()
	// ReleaseN is Release for a call that costs n.
	ReleaseN(n int)

	// Expect returns a context whose calls cost n, where a failover.Group or a quotahttp.Transport takes from the quota. Without it each
	// attempt costs 1.
	Expect(ctx context.Context, n int) (context.Context, *Expected)
	// Heard takes in what the vendor says about the quota. A failover.Group and a quotahttp.Transport do that with each response, so only
	// other callers need it.
	Heard(s Status)
}

// New returns a Limiter with these methods.
func New(l limiter, begin Beginner) *Limiter { return &Limiter{l, begin} }

// Behind returns what New was given.
func Behind(l *Limiter) any { return l.limiter }

// Reservation is a quota.Reservation.
type Reservation struct{ reservation }

type reservation interface {
	// OK reports whether the call may go, now or later. It may not if it would have to wait for longer than Config.MaxWait.
	OK() bool
	// Delay returns how long it will take until the call may go, if nothing changes. In a cluster the time may become shorter or longer, so
	// Wait is more exact.
	Delay() time.Duration
	// Wait waits until the call may go. If ctx ends before that, Wait cancels the reservation and returns an *Error.
	Wait(ctx context.Context) error
	// Cancel gives back what was reserved. Use it if the call is not made.
	Cancel()
	// Settle says that the call has cost n. What it was expected to cost is corrected.
	Settle(n int)
	// Release says that the call has ended. A limit on calls at the same time needs that; with any other limit it does nothing.
	Release()
}

// Reserved returns a Reservation with these methods.
func Reserved(r reservation) *Reservation { return &Reservation{r} }

// Expected is a quota.Expected.
type Expected struct{ expected }

type expected interface {
	// Settle says what the call has cost. If it took several attempts, that is the last one. For a call that was not sent, or that the
	// vendor has refused, it does nothing: what that was expected to cost is not held against the quota anyway.
	Settle(n int)
}

// Expects returns an Expected with these methods.
func Expects(e expected) *Expected { return &Expected{e} }
