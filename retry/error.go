package retry

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// ErrBudgetExhausted is among the causes of an Error if the call wanted to retry but the budget had
// no token for it. A default budget also denies most retries after a timeout while recent ones have
// timed out too.
var ErrBudgetExhausted = call.ErrBudgetExhausted

// ErrRetriesOff is among the causes of an Error if retries are turned off: by the cluster, because
// the endpoint is failing and retries would not help, or by an operator.
var ErrRetriesOff = call.ErrRetriesOff

// ErrSuperseded is the cause with which the context of an attempt ends when the other
// attempt of a hedged call has decided the call (see Hedge). It counts as a cancellation.
// Package lastgood uses it too, for a load whose value another one has delivered. Calls never return it.
var ErrSuperseded = call.ErrSuperseded

// Error is what Do returns if it has made at least one attempt and none succeeded.
// errors.Is and errors.As look into Err, Stop and Earlier, in this order. errors.As also finds the
// CallInfo of the call.
type Error struct {
	// Attempts is how many attempts were made.
	Attempts int
	// Err is the error of the last attempt.
	Err error
	// Stop is the reason why there was no further attempt: ErrBudgetExhausted, ErrRetriesOff, a
	// refusal by a breaker, a diversion (see package failover), the deadline, a requested delay
	// above Policy.MaxRetryAfter, or the caller's cancellation. It is nil if the call has used all
	// its attempts, if Err is not retryable, or if Err already matches it.
	Stop error
	// Endpoint is the name of the endpoint that Err comes from. It is set if a failover.Group made
	// the call, and empty otherwise.
	Endpoint string
	// Waited is how long the call waited in the queue of a failover.Group, and why.
	Waited inspect.QueueWait
	// Earlier is set if the last attempt was ended by a timeout, a cancellation or the rejection of
	// a nested call. It is the error of the latest attempt that failed for another reason, or nil
	// if there was none.
	Earlier error

	ending call.Ending
}

// Because returns the cause chain that the last attempt's response reported: the failed service
// that the endpoint called, then the service that this one called, and so on. If the response
// reported two chains, it returns the first, and if none, nil; see retryhttp.Internal. The text of
// the error includes the chain.
func (e *Error) Because() []string { return causechain.Services(attempts.CauseOf(e.Err)) }

// Error returns the error of the last attempt, followed by what the call has tried and why it stopped.
func (e *Error) Error() string {
	times := fmt.Sprintf("%d attempts", e.Attempts)
	if e.Attempts == 1 {
		times = "1 attempt"
	} else if e.Waited.Reason != 0 {
		times += " including any probes"
	}
	switch {
	case e.Endpoint == "":
	case e.Attempts == 1:
		times += " at " + publicname.Of("", e.Endpoint)
	default:
		times += ", the last one at " + publicname.Of("", e.Endpoint)
	}
	text := fmt.Sprintf("%v (failed after %s)", e.Err, times)
	if e.Earlier != nil {
		text += fmt.Sprintf("; before that: %v", e.Earlier)
	}
	if e.Stop != nil {
		text += "; " + describeStop(e.Stop)
	}
	if e.Waited.Reason != 0 {
		text += "; " + e.Waited.String()
	}
	return text
}

// describeStop returns the text of Error.Stop. A rejection in it loses its quotation of the
// endpoint's last error, because the call has an error of its own.
func describeStop(stop error) string {
	var rejection interface {
		error
		ByVerdict() bool
	}
	if !errors.As(stop, &rejection) {
		return stop.Error()
	}
	full := rejection.Error()
	decision, _, _ := strings.Cut(full, "; last error (")
	return strings.Replace(stop.Error(), full, decision, 1)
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

// Pushback returns 0: a failed call requests no delay, even if its attempts were asked for one (see
// After). Without this method, a breaker around a function that makes this call would attribute the
// inner endpoint's request to its own endpoint. This is why a breaker belongs inside the retry
// loop, around each attempt.
func (e *Error) Pushback() time.Duration { return 0 }

// Timeout reports whether the last attempt timed out or the deadline ended the call. The Timeout
// method of a *url.Error that wraps this error calls it.
func (e *Error) Timeout() bool { return timeout(e.Err) || timeout(e.Stop) }

func timeout(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

// Temporary reports whether the error of the last attempt is temporary. Many clients check that on
// a *url.Error before they send a request again.
func (e *Error) Temporary() bool {
	var t interface{ Temporary() bool }
	return errors.As(e.Err, &t) && t.Temporary()
}

// NotSent reports whether a call that ended with err has sent nothing, because a breaker, the
// cluster, a concurrency limit or a quota refused it, or because net/http found the request
// invalid. It is false if there was an attempt, and for nil.
//
// Once a breaker, a group or a quota has run your function, it is false even if that function
// returns the rejection of another call. For joined errors it is true only if it is true for all of
// them.
func NotSent(err error) bool { return attempts.NotSent(err) }

// Permanent marks an error as not retryable. The result unwraps to err; Permanent(nil) is nil. Only
// the retry loop that runs the attempt obeys the mark. A loop around the whole call ignores marks
// inside the *Error that the call returned.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return attempts.Permanent(err)
}

// After marks an error as the server's request to wait for d before a retry (Retry-After, or gRPC's
// retry pushback). The next attempt then comes after d at the earliest; if d exceeds
// Policy.MaxRetryAfter, there is none. A negative d means that the server wants no retry, which is
// passed on to this service's own caller (see Discouraged). The result unwraps to err; After(nil,
// d) is nil.
//
// In a cluster, the breaker around the attempt reports the request to the other members. Once two
// members have received one within 5 s, all members pause their retries to the endpoint; first
// attempts do not wait. A breaker around the whole call does not see the request (see
// Error.Pushback).
func After(err error, d time.Duration) error {
	if err == nil {
		return nil
	}
	return attempts.After(err, d)
}

// ConfigError describes one problem of a Policy or BudgetConfig.
type ConfigError struct {
	Field   string // name of the invalid field
	Problem string // what is wrong, and what would be right
}

func (e *ConfigError) Error() string { return "retry: " + e.Field + " " + e.Problem }

// errorOf returns the error of a call that has failed after the given time.
func errorOf(l *call.Loop, took time.Duration) error {
	if l.Sent == 0 {
		return l.Unsent(l.Rejection.Err)
	}
	e := &Error{Attempts: int(l.Sent), Err: l.Last.Err}
	e.Stop, e.Earlier = l.Causes()
	e.ending = l.Ending(took)
	return e
}
