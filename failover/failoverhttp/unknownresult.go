package failoverhttp

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

// ErrResultUnknown is among the causes of a *retry.Error if a write with an idempotency key may have run,
// and its retries have not shown the result. Send the request again with the same key to learn it.
var ErrResultUnknown = errors.New("failoverhttp: the request may have run, and its result is unknown; send it again with the same idempotency key")

// unknownResult returns the error for a keyed write whose last result would hide that an earlier attempt
// may have run, and otherwise nil. resp and err are what the group has returned.
func (x *exchange) unknownResult(resp *http.Response, err error) error {
	if !x.missedResponse.Load() {
		return nil
	}
	if hasSafeMethod(x.req) || !hasIdempotencyKey(x.req) {
		return nil
	}
	e, failed := err.(*retry.Error)
	if !failed {
		return nil
	}
	if resp == nil && !x.wasResent(e) {
		return nil // The caller gets the same error as from a plain client.
	}
	if resp != nil && !x.t.rejectsRetry(attempts.MarkOf(e.Err)) {
		return nil
	}
	unknown := *e
	unknown.Stop = ErrResultUnknown
	if e.Stop != nil {
		unknown.Stop = fmt.Errorf("%w; %w", e.Stop, ErrResultUnknown)
	}
	return &unknown
}

// wasResent reports whether a failed call was more than its first attempt: it has retried, or has wanted to.
func (x *exchange) wasResent(e *retry.Error) bool {
	if e.Attempts > 1 {
		return true
	}
	return e.Stop != nil && x.errorKind.Load() != errorFromCaller
}

// rejectsRetry reports whether a response says only that its own attempt has not run. The caller, who has
// made one request, would conclude that of the whole call. Any other 4xx status is the stored result of
// the key, and any other 5xx status leaves the result open.
func (t *Transport) rejectsRetry(m attempts.Mark) bool {
	switch code := m.HTTPStatus; {
	case code == http.StatusRequestTimeout, code == http.StatusConflict, code == http.StatusTooManyRequests:
		return true
	case code < http.StatusBadRequest:
		return false
	case t.resendsAfter(code):
		return true
	default:
		return m.Selected && code < http.StatusInternalServerError
	}
}
