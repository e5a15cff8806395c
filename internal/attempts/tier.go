package attempts

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// MaxPrevious is the largest number of earlier attempts that this process sends to others, or
// accepts from them.
const MaxPrevious = 10

// tier says which attempt of a call a context belongs to.
type tier struct {
	hedges, probes depth // within how many of them the context is; see IsHedge

	// The rest counts only for a while; see now.
	previous int8          // how many attempts came before, in tiers further up as well
	told     bool          // only a client says so, and nobody knows whether it is true
	number   int32         // of the attempt; 0 if there is none after the first
	began    time.Duration // by clock.Now; 0 if nothing came before
}

// depth is within how many hedges, or probes, a context is. Only two things matter: whether that is 0, and whether it differs from the depth
// of the call. So after 255 it goes on with 1.
type depth uint8

func (d *depth) deepen() { *d = *d%math.MaxUint8 + 1 }

// repeating is for how long an attempt does again what those before it did. What it does later is new: a consumer that
// has connected again may go on for days, and so may a stream.
const repeating = 10 * time.Second

// now returns the tier as far as it still counts.
func (t *tier) now() tier {
	if t.began != 0 && clock.Now()-t.began >= repeating {
		return tier{hedges: t.hedges, probes: t.probes}
	}
	return *t
}

// again returns the tier of the n-th attempt of a call that is made within this one, which is not the first.
func (t *tier) again(n int, now time.Duration) tier {
	next := t.now()
	next.number, next.previous, next.began = int32(n), int8(min(int(next.previous)+n-1, MaxPrevious)), now
	return next
}

// Repeats reports whether the calls are part of a retry that this process makes.
func (t *Terms) Repeats() bool { return t.tier.previous > 0 && !t.tier.told && t.Previous() > 0 }

// Previous returns how many attempts came before; see retry.Previous.
func (t *Terms) Previous() int { return int(t.tier.now().previous) }

// Number returns the number of the attempt, so that a breaker inside a retry loop can tell retries from first attempts.
func (t *Terms) Number() int { return max(int(t.tier.now().number), 1) }

// serving is the context of a request that is being served.
type serving struct {
	carrier
	request *Request // own, unless an outer context has one already
	own     Request
}

// Serve returns the context for serving a request before which there were n attempts; see retry.WithPrevious. told says that
// only its client says so.
func Serve(ctx context.Context, n int, told bool) context.Context {
	s := new(serving)
	t := s.derive(ctx)
	s.request = cmp.Or(t.Request(), &s.own)
	t.serving, t.bounded, t.tier = s, nil, t.tier.now()
	if n = min(n, MaxPrevious); n > int(t.tier.previous) || n == int(t.tier.previous) && !told {
		t.tier.previous, t.tier.told = int8(n), told
	}
	if t.tier.previous > 0 {
		t.tier.began = clock.Now()
	}
	return s
}

// Request returns the request for which the calls are made, or nil if there is none.
func (t *Terms) Request() *Request {
	if t.serving == nil {
		return nil
	}
	return t.serving.request
}

// ByClient reports whether until, which is the deadline of the context, is that of the request that is being served: then its
// client has chosen it.
func (t *Terms) ByClient(until time.Time) bool {
	if t.serving == nil {
		return false
	}
	its, ok := t.serving.Deadline()
	return ok && !until.Before(its)
}
