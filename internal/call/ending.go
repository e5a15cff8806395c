package call

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// Ending is what the summary of a failed call has beyond the public fields of its retry.Error.
type Ending struct {
	Service string
	Took    time.Duration
	Reason  error         // why there was no further attempt, unless retry.Error.Stop says it
	Pause   time.Duration // the Retry-After of the last attempt
}

// Ending returns the Ending of a call that has failed after the given time.
func (l *Loop) Ending(took time.Duration) Ending {
	return Ending{Service: l.Policy.Service, Took: took, Reason: l.stopReason(), Pause: l.Last.Pause}
}

// Stop returns retry.CallInfo.Stop, given retry.Error.Stop.
func (e *Ending) Stop(stop error) error {
	stop = cmp.Or(stop, e.Reason)
	if e.Pause > 0 && errors.Is(stop, ErrNoTime) {
		return longPauseError{e.Pause, stop}
	}
	return stop
}

// longPauseError is an ErrNoTime that a Retry-After has caused.
type longPauseError struct {
	pause time.Duration
	cause error
}

func (e longPauseError) Error() string {
	return "the server has asked for a pause of " + inspect.FormatDuration(e.pause) + ", which leaves no time for a retry before the deadline"
}

func (e longPauseError) Unwrap() error { return e.cause }

// SetEnding adds an Ending to a *retry.Error, whose type this package cannot import. Package retry sets it.
var SetEnding func(retryError error, e Ending)

// SummarizeRejection reports whether target is a *retry.CallInfo, and if so stores the summary of a rejected
// call in it. Package retry sets it, so that package breaker need not import that.
var SummarizeRejection func(target any, rejection error, service, endpoint string, waited inspect.QueueWait) bool

// The ordinary reasons why a call makes no further attempt. Only its summary has them.
var (
	ErrNotRetryable  = errors.New("this error is not retryable")
	ErrResponseBegun = errors.New("the response had begun, so the call cannot be repeated")

	errCancelled     = errors.New("the caller has cancelled the call")
	errDeadline      = errors.New("the call has reached its caller's deadline")
	errServerRefuses = errors.New("the server has asked for no retry")
	errMayHaveRun    = errors.New("the request may have run, and is not marked as safe to repeat or has a body that cannot be sent again")
	errHopeless      = errors.New("waiting cannot cure this error")
	errWaitOver      = errors.New("the call has waited as long as it may")
	errLongOutage    = errors.New("the outage has lasted too long for calls to wait")
	errNoAttempts    = errors.New("the call has used all its attempts")
)

// stopReason says why a failed call has made no further attempt, for cases in which Causes gives no reason.
func (l *Loop) stopReason() error {
	last := l.Latest()
	switch {
	case l.View.Ended != nil && !errors.Is(l.View.Ended, context.DeadlineExceeded):
		return errCancelled
	case l.View.Ended != nil, l.Last.TooSlow:
		return errDeadline
	case !last.Repeat:
		return l.whyFinal(last)
	case l.usedAllSends(&l.Limits):
		return errNoAttempts
	case last.Kind == attempts.Hopeless:
		return errHopeless
	case l.Stop != nil:
		return l.Stop
	case l.GaveUp:
		return errWaitOver
	case l.Queued == waitqueue.Declined:
		return errLongOutage
	}
	return errNoAttempts
}

// whyFinal says why the result r allows no further attempt.
func (l *Loop) whyFinal(r *attempts.Result) error {
	if r.IsOrdinaryResponse() {
		return ErrNotRetryable
	}
	if attempts.RefusesRetries(r.Err) {
		return errServerRefuses
	}
	if l.Terms.MayRepeat() {
		return ErrNotRetryable
	}
	transient := r.Mark.Unavailable || r.Mark.Throttled
	noResponse := r.Mark.HTTPStatus == 0 && !r.Neutral
	if transient || noResponse {
		return errMayHaveRun
	}
	return ErrNotRetryable
}
