package health

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Ending is how an attempt has ended, for its breaker to judge.
type Ending struct {
	Err      error
	Took     time.Duration
	Stood    bool              // this process has mostly stood still meanwhile, so that no answer could have reached it
	Wait     Wait              // how long it might have gone on
	SlowFrom time.Duration     // of the advice under which it was sent
	Request  *attempts.Request // for which it was made, or nil

	// The rest is about the caller, and false if the attempt has succeeded.
	Ended     bool // its context has ended
	Cancelled bool // and not by its deadline

	// Left says that the context has ended, or that so little is left until its deadline that the server may have given up for it: a
	// server that is told how long its caller waits ends a little earlier, to say why it has failed.
	Left bool

	// HungUp says that the caller has left before its deadline, or at one that the client of a request has chosen. Both say
	// as much about the client as about the endpoint: anybody can send a request that takes long, and wait for a moment only.
	HungUp bool

	// GaveUp says that the caller has left because somebody did not want to wait any longer.
	// A cancellation with a cause has another reason: the call lost against its hedge, say, or
	// a sibling of it has failed, as in an errgroup. Long polls and open streams end without news as a matter of course.
	GaveUp bool
}

// seeCaller fills in what the context of the caller says, whose Terms are t.
func (e *Ending) seeCaller(ctx context.Context, t *attempts.Terms) {
	gone := ctx.Err()
	e.Ended, e.Left = gone != nil, gone != nil
	e.Cancelled = e.Ended && !errors.Is(gone, context.DeadlineExceeded)
	until, limited := ctx.Deadline()
	if limited && !e.Left {
		left := time.Until(until)
		e.Left = left <= attempts.Margin(left+e.Took)+time.Millisecond // the time is told in milliseconds
	}
	if e.Left {
		e.HungUp = e.Cancelled || limited && t.IsClientDeadline(until)
		streams := t.Stopwatch != nil && t.Stopwatch.Open.Load()
		e.GaveUp = !t.LongPoll && (!e.HungUp || !streams && (!e.Cancelled || context.Cause(ctx) == context.Canceled))
	}
}
