package httpquota

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/retry/quota"
)

// receipt is a context that tells the next transport in a stack which limiters have admitted a
// request. It is valid once, so a retry between the two transports is charged again.
type receipt struct {
	context.Context //nolint:containedctx // it is a context itself
	request         http.Request
	paid            []*quota.Limiter
	used            atomic.Bool
}

type receiptKey struct{}

// Value implements context.Context.
func (r *receipt) Value(key any) any {
	if key == (receiptKey{}) {
		return r
	}
	return r.Context.Value(key)
}

// redeem reports whether the receipt is valid for req, and uses it up if so. A group between the
// transports may have changed the host, and put a prefix before the path.
func (r *receipt) redeem(req *http.Request) bool {
	if req.URL == nil || r.request.URL == nil {
		return false
	}
	sameRequest := req.Method == r.request.Method && strings.HasSuffix(req.URL.Path, r.request.URL.Path)
	if !sameRequest {
		return false
	}
	return !r.used.Swap(true)
}

// withReceipt returns a receipt for the limiters with a copy of req, and those of them that have yet
// to admit it.
func withReceipt(req *http.Request, limiters []*quota.Limiter) (_ *receipt, due []*quota.Limiter) {
	next := &receipt{Context: req.Context(), paid: limiters}
	due = limiters
	if r, ok := req.Context().Value(receiptKey{}).(*receipt); ok {
		redeemed := r.redeem(req)
		if redeemed {
			due = slices.DeleteFunc(slices.Clone(limiters), func(l *quota.Limiter) bool { return slices.Contains(r.paid, l) })
			next.paid = slices.Concat(r.paid, due)
		}
	}
	next.request = *req.WithContext(next)
	return next, due
}
