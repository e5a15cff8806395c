package lifetime

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// RunStream runs the function of an attempt that reads its own response, and reports to s when that
// begins. The function's context has a Life, like that of a transport's request. record is called
// when the response begins, possibly on another goroutine, but not after RunStream has returned.
// If the response stalls, the error is attempts.ErrStalled.
func RunStream(caller, loop context.Context, s *attempts.Stream, record func(), fn func(context.Context) error) (begun bool, err error) {
	life := Begin(caller, loop)
	defer life.End()
	guarded, cut := context.WithCancelCause(life.Context())
	defer cut(nil)
	ctx := guarded
	if life.CancelFunc() != nil {
		ctx = ExposeTimeout(ctx, loop)
	}
	l := s.Listen(ctx, func() error {
		if !life.Responded() {
			<-loop.Done() // Its own timer may not have fired yet.
			return context.Cause(loop)
		}
		return nil
	}, record)
	l.Cut = func() { cut(attempts.ErrStalled) }
	defer l.End() // also if fn panics
	err = fn(l)
	begun = l.End()
	if caller.Err() == nil && errors.Is(context.Cause(guarded), attempts.ErrStalled) {
		// Some clients take the cut for the end of the stream, and return no error.
		return begun, CutOff(attempts.ErrStalled, cmp.Or(err, context.Canceled))
	}
	if begun || err == nil {
		return begun, err
	}
	cutOff := loop.Err() != nil && caller.Err() == nil
	if cutOff && errors.Is(err, context.Canceled) { // Other errors keep their marks.
		return false, CutOff(context.Cause(loop), err)
	}
	return false, err
}

// CutOff returns the error of an attempt that was cut off for the given cause. It only quotes err,
// because that may be context.Canceled although the caller has not cancelled the call.
func CutOff(cause, err error) error {
	if errors.Is(err, cause) {
		return err
	}
	// Adds nothing to the cause.
	if text := err.Error(); text == context.Canceled.Error() || text == context.DeadlineExceeded.Error() {
		return cause
	}
	return fmt.Errorf("%w (%s)", cause, err.Error()) // errors.Is must find only the cause
}
