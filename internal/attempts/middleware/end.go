// Package middleware finds out whose fault it is if a request fails that this process serves. Only servers link it.
package middleware

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// End notes how the request of ctx has ended. below reports whether the request has failed because of a service below: a
// call to it has failed, and requests to which that happens usually fail. word is what the answer says about that, in the
// form of package because. It is empty if the request has not failed, or if it is not certain. Call End once, when that is
// to be told to the client.
func End(ctx context.Context, failed bool) (below bool, word string) {
	calls, sure := attempts.Of(ctx).Request().End()
	switch {
	case len(calls) == 0 && failed && sure:
		return false, causechain.Own
	case len(calls) == 0, !failed && ctx.Err() != nil: // if its client has gone, nobody knows whether it would have got on
		return false, ""
	}
	var needed []causechain.Cause
	held, now := false, clock.Now()
	for _, c := range calls {
		share, spare := needs.learn(now, need{c.Service, c.Lost}, failed)
		below = below || failed && share > mostly && !spare
		if failed && share >= nearlyAlways && !spare && !c.Maybe {
			needed = append(needed, causechain.Cause{Service: c.Service, Below: c.Below})
		}
		held = held || c.Timeout > 0 && procpause.HeldUp(now, since(&c)) > c.Timeout/2
	}
	if held { // a call may seem to have timed out, although its answer was there
		return below, ""
	}
	return below, causechain.Say(needed)
}

// recent is how long a delay of this process counts for what happens now.
const recent = 2 * time.Second

// since returns for how long a delay of this process makes it uncertain whether the service was at fault for a call.
func since(c *attempts.Failure) time.Duration {
	if c.Refused { // for what had happened before
		return procpause.LongAgo
	}
	return recent
}
