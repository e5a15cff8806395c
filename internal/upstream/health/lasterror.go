package health

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// LastError describes an endpoint's last failure to the calls that are rejected. It keeps only
// the kind of failure, because the error belongs to another call and may quote that call's data.
type LastError struct {
	Text     string // see attempts.Result.FailureKind; empty if no attempt has failed
	Age      time.Duration
	Hopeless bool // waiting cannot cure it, and no attempt has succeeded since
}

type failure struct {
	text     string
	at       time.Duration
	hopeless bool
}

// LastError returns the last failure that was passed to Failed.
func (r *Record) LastError(now time.Duration) LastError {
	f := r.lastFailure.Load()
	if f == nil {
		return LastError{}
	}
	return LastError{f.text, max(now-f.at, 0), f.hopeless && !r.Evidence.SucceededWithin(now-f.at, now)}
}

// failureResolution is for how long a recorded failure stands for later ones of the same sort.
// Describing an error allocates, and thousands of attempts may fail in a second.
const failureResolution = time.Millisecond

// Failed records the error of an attempt, which must not be nil.
func (r *Record) Failed(now time.Duration, result *attempts.Result) {
	hopeless := result.Mark.Hopeless || attempts.IsHopeless(result.Err)
	if f := r.lastFailure.Load(); f == nil || f.hopeless != hopeless || (now-f.at).Abs() >= failureResolution {
		r.lastFailure.Store(&failure{result.FailureKind(), now, hopeless})
	}
}

// FailedWithin reports whether the last error is less than d old.
func (r *Record) FailedWithin(d, now time.Duration) bool {
	f := r.lastFailure.Load()
	return f != nil && now-f.at < d
}
