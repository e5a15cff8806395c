package acquire

import (
	"context"

	"github.com/murmuration-go/murmuration/retry/quota"
)

// A quotahttp.Transport may be anywhere in the base transport of a group. If a request waited for
// quota there, the wait would count as latency of the endpoint, although another endpoint may have
// capacity. So an attempt that finds such a quota exhausted ends with a FullError. The group then
// acquires these quotas as if they were its own, and restarts the attempt.

// Acquirer acquires quota on behalf of a quotahttp.Transport. The context of an attempt has one
// under AcquirerKey.
type Acquirer interface {
	// Begin replaces the function Begin. If it returns neither a Ticket nor an error, the request
	// must wait in the quotahttp.Transport. sameCost reports whether requests with two contexts
	// have the same expected cost.
	Begin(ctx context.Context, all []*quota.Limiter, sameCost func(a, b context.Context, all []*quota.Limiter) bool) (Ticket, error)
}

// AcquirerKey is the context key of an Acquirer.
type AcquirerKey struct{}

// PaidKey is the key under which an attempt's context has the Quotas of a FullError, once the group
// has acquired them.
type PaidKey struct{}

// FullError is the error of an attempt that was not sent because quotas in the base transport are
// currently exhausted.
type FullError struct {
	Quotas []*quota.Limiter
	Err    error
}

func (e *FullError) Error() string { return e.Err.Error() }

// NotSent returns true.
func (e *FullError) NotSent() bool { return true }

// Unwrap returns Err.
func (e *FullError) Unwrap() error { return e.Err }
