package attempts

import (
	"errors"
	"time"
)

// This file has the marks that a program puts on its errors: retry.Permanent, retry.After and
// breaker.Neutral.

// Permanent implements retry.Permanent.
func Permanent(err error) error { return &retryMarkError{err: err, after: -1} }

// After implements retry.After.
func After(err error, d time.Duration) error {
	return &retryMarkError{err: err, after: d, pushback: d < 0}
}

type retryMarkError struct {
	err      error
	after    time.Duration // negative: no retry
	pushback bool          // the server asked for no retry
}

func (e *retryMarkError) Error() string { return e.err.Error() }
func (e *retryMarkError) Unwrap() error { return e.err }

// Marked returns the error without the mark; see Unmarked.
func (e *retryMarkError) Marked() error { return e.err }

// Pushback returns how long the server wants retries to wait, or 0 or less if it did not request a
// delay. A Permanent mark does not hide such a request in the error that it wraps.
func (e *retryMarkError) Pushback() time.Duration {
	if wait, ok := Pushback(e.err); ok && e.after < 0 {
		return wait
	}
	return e.after
}

// RefusesRetries reports whether a server has asked for no retry (see After). That may also be the
// server of a nested call: if a retry is useless there, it is useless here.
func RefusesRetries(err error) bool {
	m, ok := errors.AsType[*retryMarkError](err)
	return ok && (m.pushback || RefusesRetries(m.err))
}

// Neutral implements breaker.Neutral.
func Neutral(err error) error { return &neutralError{err: err} }

// PlainNeutral is Neutral for an error in which Classify could find nothing, and spares it the search.
// The error must wrap no mark, and be neither a timeout, a cancellation nor an error of the network.
func PlainNeutral(err error) error { return &neutralError{err: err, plain: true} }

func isPlainNeutral(err error) bool {
	m, marked := FindError[*neutralError](err)
	return marked && m.plain
}

// IsNeutral reports whether err is marked by Neutral, or is a rejection.
func IsNeutral(err error) bool {
	_, marked := FindError[*neutralError](err)
	return marked || Rejected(err)
}

type neutralError struct {
	err   error
	plain bool // see PlainNeutral
}

func (e *neutralError) Error() string { return e.err.Error() }
func (e *neutralError) Unwrap() error { return e.err }

// Marked returns the error without the mark; see Unmarked.
func (e *neutralError) Marked() error { return e.err }
