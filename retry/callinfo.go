package retry

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// CallInfo is the summary of one call. It prints as one line, and log/slog logs it as a group of
// attributes. Hooks.CallEnd gets it for every call, and errors.As finds it in the error of a call that
// has failed or was rejected:
//
//	if info, ok := errors.AsType[retry.CallInfo](err); ok {
//		slog.Warn("the call has failed", "call", info)
//	}
//
// For a response, use failoverhttp.CallInfo or the call option failovergrpc.CallInfo.
type CallInfo struct { //nolint:errname // It is an error only so that errors.As accepts it.
	Service  string
	Attempts int // how many were sent
	Err      error
	Took     time.Duration     // all attempts, backoffs and waits; 0 if it is unknown, as after a quota's rejection
	Waited   inspect.QueueWait // the part of Took that the call spent in a wait queue

	// Endpoint is the name of the endpoint of the last attempt, or else of the one that has rejected
	// the call. Secrets in it are masked. It is empty if it is unknown.
	Endpoint string
	// Stop says why a failed call made no further attempt. Unlike Error.Stop, it also has the ordinary
	// reasons, such as that the call has used all its attempts. It is nil after a success.
	Stop error
}

// Error returns the summary as one line, also for a call that has succeeded.
func (c CallInfo) Error() string {
	text := c.outcome()
	if c.Service != "" {
		text = c.Service + ": " + text
	}
	last, earlier := c.attemptErrors()
	if last != nil {
		text += ": " + last.Error()
	}
	if earlier != nil {
		text += "; before that: " + earlier.Error()
	}
	if c.Waited.Reason != 0 {
		text += "; " + c.Waited.String()
	}
	if c.Stop != nil {
		text += "; stopped: " + c.stopText()
	}
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(text)
}

// outcome says how the call has ended, after how many attempts, and where.
func (c CallInfo) outcome() string {
	text := "failed"
	if c.Err == nil {
		text = "succeeded"
	}
	at := " at "
	switch c.Attempts {
	case 0:
		return c.outcomeWithoutAttempts()
	case 1:
		text += " after 1 attempt"
	default:
		text += fmt.Sprintf(" after %d attempts", c.Attempts)
		at = ", the last one at "
	}
	if c.Took > 0 {
		text += " in " + inspect.FormatDuration(c.Took)
	}
	if c.Endpoint != "" {
		text += at + c.Endpoint
	}
	return text
}

func (c CallInfo) outcomeWithoutAttempts() string {
	switch {
	case c.Err == nil:
		return "no summary"
	case c.Stop == nil: // Only the error is known.
		return "failed"
	case c.Took > 0:
		return "failed after " + inspect.FormatDuration(c.Took) + " without an attempt"
	}
	return "failed without an attempt"
}

// attemptErrors returns the error of the last attempt and Error.Earlier, without the text that an Error
// adds to them.
func (c CallInfo) attemptErrors() (last, earlier error) {
	if c.Attempts == 0 && c.Stop != nil {
		return nil, nil //nolint:nilerr // Err is the rejection, which Stop has too.
	}
	if e, ok := c.Err.(*Error); ok {
		return e.Err, e.Earlier
	}
	return c.Err, nil
}

// stopText describes Stop, which must be set.
func (c CallInfo) stopText() string {
	if c.Attempts > 0 {
		return describeStop(c.Stop)
	}
	return strings.Replace(c.Stop.Error(), "; "+c.Waited.String(), "", 1) // A rejection describes the wait too.
}

// LogValue returns the attributes service, attempts, endpoint, took, waited, wait_reason, error,
// earlier_error and stop. It leaves out those that are empty, except for attempts.
func (c CallInfo) LogValue() slog.Value {
	var attrs []slog.Attr
	if c.Service != "" {
		attrs = append(attrs, slog.String("service", c.Service))
	}
	attrs = append(attrs, slog.Int("attempts", c.Attempts))
	if c.Endpoint != "" {
		attrs = append(attrs, slog.String("endpoint", c.Endpoint))
	}
	if c.Took > 0 {
		attrs = append(attrs, slog.Duration("took", c.Took))
	}
	if c.Waited.Reason != 0 {
		attrs = append(attrs, slog.Duration("waited", c.Waited.Duration), slog.String("wait_reason", c.Waited.Reason.String()))
	}
	last, earlier := c.attemptErrors()
	if last != nil {
		attrs = append(attrs, slog.String("error", last.Error()))
	}
	if earlier != nil {
		attrs = append(attrs, slog.String("earlier_error", earlier.Error()))
	}
	if c.Stop != nil {
		attrs = append(attrs, slog.String("stop", c.stopText()))
	}
	return slog.GroupValue(attrs...)
}

// As lets errors.As find the CallInfo of the call.
func (e *Error) As(target any) bool {
	info, ok := target.(*CallInfo)
	if ok {
		*info = e.info()
	}
	return ok
}

func (e *Error) info() CallInfo {
	return CallInfo{
		Service: e.ending.Service, Attempts: e.Attempts, Err: e, Took: e.ending.Took, Waited: e.Waited,
		Endpoint: publicname.Of(e.ending.Service, e.Endpoint), Stop: e.ending.Stop(e.Stop),
	}
}

func init() {
	call.SetEnding = func(e error, ending call.Ending) { e.(*Error).ending = ending }
	call.SummarizeRejection = func(target any, rejection error, service, endpoint string, waited inspect.QueueWait) bool {
		info, ok := target.(*CallInfo)
		if ok {
			*info = CallInfo{Service: service, Err: rejection, Took: waited.Duration, Waited: waited, Endpoint: publicname.Of(service, endpoint), Stop: rejection}
		}
		return ok
	}
	attempts.SetOutcome = func(target any, err error) {
		if info, ok := target.(*CallInfo); ok {
			info.Err = err
			info.Stop = err
		}
	}
}
