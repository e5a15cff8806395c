package failoverhttp

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
	"github.com/murmuration-go/murmuration/retry"
)

// This file has the meaning of HTTP statuses.

// CheckResponse is for a function that failover.Group.Do, retry.Do or breaker.Breaker.Do runs, and
// that sends an HTTP request without a Transport, for example with a provider's SDK. It passes the
// response to the quotas of the attempt with context ctx, and returns the error for the function to
// return. A status means what it means to a Transport with default settings, for a request that may be
// repeated. For 500 and 408, resp.Request decides that if it is set, so a write needs WithResend:
//
//	2xx and 3xx                  a success
//	429                          retried after its Retry-After, and no failure of the endpoint
//	502 to 504, 520 to 524, 529  retried after their Retry-After, and a failure
//	500 and 408                  retried twice (see Transport.RetryStatus); only 500 is a failure
//	any other status             final; a failure if it is a 5xx other than 501 and 505
//
// err is the client's own error, or nil. If resp is nil or has a successful status, that is the
// result. Otherwise the result wraps it and a *StatusError. A Response with only a StatusCode and a Header suffices.
// CheckResponse may replace the Body by one that returns the same data, and does not close it.
func CheckResponse(ctx context.Context, resp *http.Response, err error) error {
	if resp == nil {
		return err
	}
	code := resp.StatusCode
	if ticket := acquire.TicketOf(ctx); ticket != nil {
		httpquota.Report(ticket, code, resp)
	}
	if isSuccess(code) {
		return err
	}
	if err == nil {
		err = &StatusError{StatusCode: code}
	} else {
		err = fmt.Errorf("%w: %w", &StatusError{StatusCode: code}, err)
	}
	if !isFailure(code) {
		err = breaker.Neutral(err)
	}
	m := markOf(code)
	m.MayRecur = m.MayRecur && retriesRecurring(resp.Request, resp.Header, false)
	err = m.On(err)
	if !isTransient(code) && !m.MayRecur {
		return retry.Permanent(err)
	}
	return withRetryAfter(err, resp.Header)
}

// StatusError is the error that hooks, retry.Policy.Retryable and breaker.Config.Classify get for
// a response that is not a success. The caller of RoundTrip gets the response itself.
type StatusError struct {
	StatusCode int
}

func (e *StatusError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("HTTP status %d %s", e.StatusCode, http.StatusText(e.StatusCode)))
}

// GatewayTimeout reports whether the status is 504, 522 or 524: the attempt has timed out at a proxy.
func (e *StatusError) GatewayTimeout() bool {
	return slices.Contains([]int{504, 522, 524}, e.StatusCode)
}

// isFailure reports whether a status counts as a failure of the endpoint.
func isFailure(code int) bool {
	if code == http.StatusNotImplemented || code == http.StatusHTTPVersionNotSupported {
		return false // The request is at fault.
	}
	return code >= 500 && code <= 599
}

// mayHaveCause reports whether an internal endpoint may attach a cause chain to a status, or forbid
// its retry.
func mayHaveCause(code int) bool {
	return code >= 500 || code == http.StatusTooManyRequests || code == http.StatusRequestTimeout
}

// isTransient reports whether a status means that the same request may succeed later.
func isTransient(code int) bool {
	return code == http.StatusTooManyRequests || isGateway(code)
}

// waitsIfSelected reports whether a status becomes a reason to wait if the program retries it.
func waitsIfSelected(code int) bool {
	return !isTransient(code) && !slices.Contains([]int{404, 409, 410, 500}, code) // Those concern one request.
}

// precedesKeyLookup reports whether a status rejects the caller or the path, which a server does before
// it looks at an idempotency key. 402 is not among them, because it is also the result of a declined card.
func precedesKeyLookup(code int) bool {
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed:
		return true
	}
	return false
}

// isGateway reports whether a status may concern only one of several servers behind an address. A CDN
// sends 520 to 524 if its origin gives no usable response, and some providers send 529 in an overload.
func isGateway(code int) bool {
	return slices.Contains([]int{502, 503, 504, 520, 521, 522, 523, 524, 529}, code)
}

// isSuccess reports whether a status is no error.
func isSuccess(code int) bool {
	return code == http.StatusSwitchingProtocols || code >= 200 && code <= 399
}

// markOf returns what a status other than a success says about its endpoint.
func markOf(code int) attempts.Mark {
	return attempts.Mark{
		HTTPStatus:  code,
		Unavailable: isGateway(code),
		MayRecur:    code == http.StatusInternalServerError || code == http.StatusRequestTimeout,
		Throttled:   code == http.StatusTooManyRequests,
		Denied:      code == http.StatusUnauthorized || code == http.StatusPaymentRequired,
	}
}

// retriesRecurring is the part of mayRetryRecurring that CheckResponse shares. r may be nil.
func retriesRecurring(r *http.Request, h http.Header, idempotent bool) bool {
	switch pause, _ := retryafter.Read(h, time.Now()); {
	case pause > 0, httpheader.Postponed(h):
		return false // The server allows a retry only after a wait.
	case r == nil:
		return true
	case usesGRPCStatus(r.Header):
		return false // As in failovergrpc, UNKNOWN and INTERNAL are final.
	case hasHeader(r, "Connect-Protocol-Version"), r.URL != nil && r.URL.Query().Get("connect") == "v1":
		return false // A unary call of Connect gets a 500 for the same codes.
	}
	idempotent = idempotent || r.Context().Value(resendKey{}) != nil
	return hasSafeMethod(r) || idempotent && !hasIdempotencyKey(r) // A key's stored result may be this status.
}

// withRetryAfter marks err with the delay that the headers of its response request, if they do.
func withRetryAfter(err error, h http.Header) error {
	if d, ok := retryafter.Read(h, time.Now()); ok {
		return retry.After(err, d)
	}
	return err
}
