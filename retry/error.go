package retry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// ErrBudgetExhausted is among the causes of an Error if the call wanted to retry but the
// budget had no token for it.
// A default budget also gives hardly any after a timeout while calls that time out do so again.
var ErrBudgetExhausted = errors.New("retry: budget exhausted: retries are limited to a share of all calls")

// ErrRetriesOff is among the causes of an Error if retries are turned off: by the cluster,
// because the endpoint is in trouble and retries would not help, or by an operator.
var ErrRetriesOff = errors.New("retry: the cluster or an operator has turned retries off")

// ErrSuperseded is the cause with which the context of an attempt ends when the other
// attempt of a hedged call has decided the call (see Hedge). It counts as a cancellation.
// Calls never return it.
var ErrSuperseded = fmt.Errorf("retry: this attempt is not needed any more, since a parallel one has ended the call: %w", context.Canceled)

var (
	errNoTime = fmt.Errorf("retry: the deadline leaves no time for another attempt and the wait before it: %w", context.DeadlineExceeded)
	errFutile = fmt.Errorf("%w, and calls that time out have lately done so again", ErrBudgetExhausted)
	errPushed = fmt.Errorf("retry: the endpoint asked for a pause in retries, which leaves no time for another attempt before the deadline: %w", context.DeadlineExceeded)
)

// Error is what Do returns if it has made at least one attempt and none succeeded.
// errors.Is and errors.As look into Err, Stop and Earlier, in this order.
type Error struct {
	// Attempts is how many attempts were made.
	Attempts int
	// Err is the error of the last attempt.
	Err error
	// Stop says why there was no further attempt: ErrBudgetExhausted, ErrRetriesOff, a
	// refusal by a breaker, a diversion (see package failover), the deadline, a requested
	// wait above Policy.MaxRetryAfter, or the caller's cancellation. It is nil if the call
	// has used all its attempts, if Err is not worth a retry, or if Err already says the
	// same.
	Stop error
	// Endpoint is the name of the endpoint that Err comes from. It is set if a failover.Group made
	// the call, and empty otherwise.
	Endpoint string
	// Waited says how long the call waited in the queue of a failover.Group, and why.
	Waited QueueWait
	// Earlier is set if a timeout, a cancellation or the rejection of a call within it has ended the last attempt.
	// It is the error of the latest attempt that has failed for another reason, or nil if there was none.
	Earlier error
}

// Because returns the services for which the last attempt failed, as its answer said: the one that the endpoint called,
// then the one that that called, and so on. Of two calls it is the first. It returns nil if the answer did not say; see
// retryhttp.Internal. The text of the error has it too.
func (e *Error) Because() []string { return causechain.Services(attempts.MarkOf(e.Err).Because) }

func (e *Error) Error() string {
	times := fmt.Sprintf("%d attempts", e.Attempts)
	if e.Attempts == 1 {
		times = "1 attempt"
	}
	switch {
	case e.Endpoint == "":
	case e.Attempts == 1:
		times += " at " + e.Endpoint
	default:
		times += ", the last one at " + e.Endpoint
	}
	text := fmt.Sprintf("failed after %s: %v", times, e.Err)
	if e.Stop != nil {
		text += fmt.Sprintf(" (%v)", e.Stop)
	}
	if e.Earlier != nil {
		text += fmt.Sprintf("; before that: %v", e.Earlier)
	}
	if e.Waited.Reason != 0 {
		text += "; " + e.Waited.String()
	}
	return text
}

// Unwrap returns Err, and Stop and Earlier if they are set.
func (e *Error) Unwrap() []error {
	all := []error{e.Err}
	for _, err := range [...]error{e.Stop, e.Earlier} {
		if err != nil {
			all = append(all, err)
		}
	}
	return all
}

// NotSent returns false, because the call has sent something, even if its last attempt was
// refused. Without this method, code that looks for a refusal would find the one in Stop
// and conclude that the whole call was never sent.
func (e *Error) NotSent() bool { return false }

// Pushback returns 0: a failed call asks nobody to wait, even if its attempts were asked to
// (see After). Without this method, a breaker around a function that makes this call would
// find the request of the inner endpoint and take it for one of its own endpoint. This is
// why a breaker belongs inside the retry loop, around each attempt.
func (e *Error) Pushback() time.Duration { return 0 }

// Timeout reports whether the last attempt timed out or the deadline ended the call. A
// *url.Error around this error calls it to answer its own Timeout.
func (e *Error) Timeout() bool { return timeout(e.Err) || timeout(e.Stop) }

func timeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

// Temporary reports whether the error of the last attempt says that it is temporary. Many clients look for that in a *url.Error
// before they send a request again.
func (e *Error) Temporary() bool {
	var t interface{ Temporary() bool }
	return errors.As(e.Err, &t) && t.Temporary()
}

// NotSent reports whether a call that ended with err has sent nothing, because a breaker, the cluster, a window or a quota refused
// it, or because net/http found the request invalid. It is false if there was an attempt, and for nil.
//
// Once a breaker, a group or a quota has run your function, it is false even if that function returns the rejection of
// another call. For joined errors it is true only if it is true for all of them.
func NotSent(err error) bool { return attempts.NotSent(err) }

// Permanent marks an error as not worth a retry. The result unwraps to err; Permanent(nil)
// is nil. Only the retry loop that runs the attempt heeds the mark. A loop around the whole
// call ignores marks inside the *Error that the call returned.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &markedError{err: err, after: -1}
}

// After marks an error as the server's request to wait for d before a retry (Retry-After,
// or gRPC's retry pushback). The next attempt then comes after d at the earliest; if d
// exceeds Policy.MaxRetryAfter, there is none. A negative d means that the server wants no
// retry at all, which is passed on to the tier above (see Discouraged). The result unwraps
// to err; After(nil, d) is nil.
//
// In a cluster, the breaker around the attempt tells the other members of the request. Once
// two members have received one within 5 s, all members pause their retries (see
// Route.Pushback). A breaker around the whole call does not see the request (see
// Error.Pushback).
func After(err error, d time.Duration) error {
	if err == nil {
		return nil
	}
	return &markedError{err: err, after: d, pushback: d < 0}
}

type markedError struct {
	err      error
	after    time.Duration // negative: no retry
	pushback bool          // the server asked for no retry
}

func (e *markedError) Error() string { return e.err.Error() }
func (e *markedError) Unwrap() error { return e.err }

// Marked returns the error without the mark; see attempts.Bare.
func (e *markedError) Marked() error { return e.err }

// Pushback returns how long the server wants retries to wait, or 0 or less if it did not
// ask for a wait. A mark that the error is not worth a retry does not hide such a request
// in the error below it.
func (e *markedError) Pushback() time.Duration {
	if wait, ok := attempts.Pushback(e.err); ok && e.after < 0 {
		return wait
	}
	return e.after
}

// refusesRetries reports whether a server has asked for no retry at all (see After). That
// may also be a server that the attempt itself has called: where a retry is useless there,
// it is useless here.
func refusesRetries(err error) bool {
	m, ok := errors.AsType[*markedError](err)
	return ok && (m.pushback || refusesRetries(m.err))
}

// ConfigError describes one fault of a Policy or BudgetConfig.
type ConfigError struct {
	Field   string // name of the faulty field
	Problem string // what is wrong, and what would be right
}

func (e *ConfigError) Error() string { return "retry: " + e.Field + " " + e.Problem }
