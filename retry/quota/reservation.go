package quota

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Reservation is the turn of a call that may go later. It is not safe for concurrent use.
//
//	r := tokens.ReserveN(2000) // what the call will cost, as far as that is known
//	if err := r.Wait(ctx); err != nil {
//		return err
//	}
//	answer, err := ask(ctx)
//	r.Settle(answer.Tokens) // what it has cost
//
// OK reports whether the call may go, and Delay when. Cancel gives back what was reserved, and Release says that the call has ended, which
// only a limit on calls at the same time needs.
type Reservation = limits.Reservation

type reservation struct {
	limiter *limiter
	cost    float64
	began   time.Duration
	turn    client.Turn
	ready   <-chan struct{} // nil: the call may go
	ok      bool
}

func (l *limiter) Reserve() *Reservation { return l.ReserveN(1) }

func (l *limiter) ReserveN(n int) *Reservation {
	r := &reservation{limiter: l, cost: cost(n), began: clock.Now()}
	patience, _ := l.patience(context.Background())
	r.turn, r.ready, r.ok = l.shared.Take(r.began, r.cost, patience)
	if l.config.Shadow {
		r.ready, r.ok = nil, r.ok || l.shadowed(r.cost)
	}
	return limits.Reserved(r)
}

func (r *reservation) OK() bool { return r.ok }

func (r *reservation) Delay() time.Duration {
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
	return r.limiter.shared.Delay(clock.Now(), r.turn)
}

func (r *reservation) Wait(ctx context.Context) error {
	l := r.limiter
	err := errMaxWait
	if !r.ok && l.shared.TooDear(r.cost) {
		err = limits.ErrTooDear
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
	return l.refuse(ctx, r.cost, clock.Now()-r.began, err)
}

func (r *reservation) Cancel() {
	switch {
	case !r.ok:
		return
	case r.limiter.config.Shadow && r.limiter.shared.Held():
		r.limiter.release(r.cost)
	default:
		r.limiter.shared.Return(clock.Now(), r.turn, r.cost)
	}
	r.ok = false
}

func (r *reservation) Settle(n int) {
	if r.ok {
		r.limiter.shared.Settle(clock.Now(), r.cost, cost(n))
		r.cost = cost(n)
	}
}

func (r *reservation) Release() {
	if r.ok && r.limiter.shared.Held() {
		r.ok = false
		r.limiter.release(r.cost)
	}
}
