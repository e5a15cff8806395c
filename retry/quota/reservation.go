package quota

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/client"
)

// Reservation is a call's position in the wait queue. It is not safe for concurrent use.
//
//	r := tokens.ReserveN(2000) // the expected cost
//	if err := r.Wait(ctx); err != nil {
//		return err
//	}
//	result, err := send(ctx)
//	r.Settle(result.Tokens) // the actual cost
type Reservation struct {
	limiter *Limiter
	cost    float64
	began   time.Duration
	id      client.WaitID
	ready   <-chan bool // nil if the call was admitted at once
	ok      bool
}

// Reserve reserves a position in the wait queue for a call.
func (l *Limiter) Reserve() *Reservation { return l.ReserveN(1) }

// ReserveN is Reserve for a call that costs n.
func (l *Limiter) ReserveN(n int) *Reservation {
	r := &Reservation{limiter: l, cost: cost(n), began: clock.Now()}
	maxWait, _ := l.maxWait(context.Background())
	turn, ok := l.shared.Take(r.began, client.Request{Cost: r.cost, MaxWait: maxWait})
	r.id, r.ready, r.ok = turn.ID, turn.Rejected, ok
	if l.config.Shadow {
		r.ready = nil
		if !r.ok {
			r.ok = l.shadowed(r.cost)
		}
	}
	return r
}

// OK reports whether the call will be admitted, now or later. It is false if the wait would exceed
// Config.MaxWait.
func (r *Reservation) OK() bool { return r.ok }

// Delay returns how long the call must wait if nothing changes. In a cluster the wait may become
// shorter or longer, so Wait is more exact.
func (r *Reservation) Delay() time.Duration {
	switch {
	case !r.ok:
		return forever
	case r.ready == nil:
		return 0
	}
	select {
	case <-r.ready:
		return 0
	default:
	}
	return r.limiter.shared.Delay(clock.Now(), r.id)
}

// Wait waits until the call is admitted. If ctx ends first, Wait cancels the reservation and
// returns an *[Error].
func (r *Reservation) Wait(ctx context.Context) error {
	l := r.limiter
	err := errMaxWait
	if !r.ok && l.shared.TooExpensive(r.cost) {
		err = errTooExpensive
	}
	if r.ok {
		if r.ready == nil {
			return nil
		}
		select {
		case <-r.ready:
			return nil
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		r.Cancel()
	}
	return l.reject(ctx, client.Request{Cost: r.cost}, clock.Now()-r.began, err)
}

// Cancel returns the reserved quota. Use it if the call is not made.
func (r *Reservation) Cancel() {
	switch {
	case !r.ok:
		return
	case r.limiter.config.Shadow && r.limiter.shared.IsConcurrency():
		r.limiter.release(r.cost)
	default:
		r.limiter.shared.Return(clock.Now(), r.id, r.cost)
	}
	r.ok = false
}

// Settle replaces the expected cost of the call with its actual cost n.
func (r *Reservation) Settle(n int) {
	if r.ok {
		r.limiter.shared.Settle(clock.Now(), r.cost, cost(n))
		r.cost = cost(n)
	}
}

// Release reports the end of the call. Only a concurrency limit needs it.
func (r *Reservation) Release() {
	if r.ok && r.limiter.shared.IsConcurrency() {
		r.ok = false
		r.limiter.release(r.cost)
	}
}
