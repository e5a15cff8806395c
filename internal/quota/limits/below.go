package limits

import "context"

// A quotahttp.Transport may stand anywhere below a group. If a request waited for its turn there, that would count as latency of the
// endpoint, while another one may have room. So an attempt that finds no room below ends with a FullError. The group then takes these quotas
// itself, as if they were its own, and makes the attempt anew.

// Below is what the context of an attempt has for BelowKey.
type Below interface {
	// Begin is called in place of the function Begin. If it returns neither a Ticket nor an error, the request has to wait where it is.
	// sameCost reports whether requests with two contexts are expected to cost the same.
	Begin(ctx context.Context, all []*Limiter, sameCost func(a, b context.Context, all []*Limiter) bool) (Ticket, error)
}

// BelowKey is the key by which a context has a Below.
type BelowKey struct{}

// PaidKey is the key by which the context of an attempt has the Quotas of a FullError, once the group has taken from them.
type PaidKey struct{}

// FullError is the error of an attempt that was not sent, since quotas below the group have no room at the moment.
type FullError struct {
	Quotas []*Limiter
	Err    error
}

func (e *FullError) Error() string { return e.Err.Error() }

// NotSent returns true.
func (e *FullError) NotSent() bool { return true }

// Unwrap returns Err.
func (e *FullError) Unwrap() error { return e.Err }
