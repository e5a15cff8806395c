package attempts

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/served"
)

// MaxPrevious is the largest number of earlier attempts that this process sends to others, or
// accepts from them.
const MaxPrevious = 10

// ReadPrevious reads the number of earlier attempts that another process has sent: decimal
// digits, however many. It returns at most MaxPrevious. It returns the largest of several
// values and ignores invalid ones; without a valid value it returns 0.
func ReadPrevious(values ...string) (most int) {
	for _, v := range values {
		n := 0
		for i := 0; i < len(v); i++ {
			if v[i] < '0' || v[i] > '9' {
				n = 0
				break
			}
			n = min(10*n+int(v[i]-'0'), MaxPrevious)
		}
		most = max(most, n)
	}
	return most
}

// tier says which attempt of a call a context belongs to.
type tier struct {
	number   int32         // of the attempt; 0 if there is none after the first
	previous int32         // how many attempts came before, in tiers further up as well
	told     bool          // only a client says so, and nobody knows whether it is true
	began    time.Duration // by clock.Now; 0 if nothing came before
}

// repeating is for how long an attempt does again what those before it did. What it does later is new: a consumer that
// has connected again may go on for days, and so may a stream.
const repeating = 10 * time.Second

type tierKey struct{}

var top tier // of contexts without any

// serving is the context of a request that is being served. It is itself a context, rather than a value in one, to
// save an allocation.
type serving struct {
	context.Context                 //nolint:containedctx // it is a context itself
	tier            tier            // of the attempt to which the request belongs
	request         *served.Request // own, unless an outer context has one already
	own             served.Request
}

func (s *serving) Value(key any) any {
	switch {
	case key == (tierKey{}):
		return &s.tier
	case served.IsKey(key):
		return s.request
	case key == (boundedKey{}):
		return s
	}
	return s.Context.Value(key)
}

// tierOf returns the innermost tier of a context.
func tierOf(ctx context.Context) *tier {
	if t, ok := ctx.Value(tierKey{}).(*tier); ok && (t.began == 0 || clock.Now()-t.began < repeating) {
		return t
	}
	return &top
}

// WithPrevious returns the context for serving a request before which there were n attempts; see retry.WithPrevious.
func WithPrevious(ctx context.Context, n int) context.Context { return serve(ctx, n, false) }

// Serve returns the context for serving a request whose client says how many attempts it has made before. These are the
// values that it has sent; see ReadPrevious. Anybody can say that, so it costs the request its own retries and nobody else
// anything.
func Serve(ctx context.Context, told ...string) context.Context {
	return serve(ctx, ReadPrevious(told...), true)
}

func serve(ctx context.Context, n int, told bool) context.Context {
	s := &serving{Context: ctx, tier: *tierOf(ctx), request: served.Of(ctx)}
	if n = min(n, MaxPrevious); n > int(s.tier.previous) || n == int(s.tier.previous) && !told {
		s.tier.previous, s.tier.told = int32(max(n, 0)), told
	}
	if s.request == nil {
		s.request = &s.own
	}
	if s.tier.previous > 0 {
		s.tier.began = clock.Now()
		if !repeated.Load() {
			repeated.Store(true)
		}
	}
	return s
}

// again returns the tier of the n-th attempt of a call, which is not the first.
func again(ctx context.Context, n int) tier {
	if !repeated.Load() {
		repeated.Store(true)
	}
	above := tierOf(ctx)
	return tier{int32(n), int32(min(int(above.previous)+n-1, MaxPrevious)), above.told, clock.Now()}
}

// repeated says that some context in this process has earlier attempts. Until then no first attempt has to look for
// them.
var repeated atomic.Bool

// Repeats reports whether what is done with a context is part of a retry that this process makes.
func Repeats(ctx context.Context) bool {
	if !repeated.Load() {
		return false
	}
	t := tierOf(ctx)
	return t.previous > 0 && !t.told
}

// repeatsFor reports whether what is done with a context is, by the word of a client, part of a retry.
func repeatsFor(ctx context.Context) bool { return repeated.Load() && tierOf(ctx).told }

// Previous returns how many attempts came before; see retry.Previous.
func Previous(ctx context.Context) int { return int(tierOf(ctx).previous) }

// Number returns the number of the attempt to which a context belongs, so that a breaker inside
// a retry loop can tell retries from first attempts.
func Number(ctx context.Context) int { return max(int(tierOf(ctx).number), 1) }
