package middleware

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/model/dependence"
)

// End ends the request of ctx and attributes its failure. downstream reports whether the request
// failed because of a dependency: a call to it failed, and requests usually fail when that happens.
// cause is the cause chain for the response, in the format of package causechain. It is empty if
// the request succeeded or the cause is uncertain. Call End once, just before the result is sent to
// the client.
func End(ctx context.Context, failed bool) (downstream bool, cause string) {
	calls, certain := attempts.Of(ctx).Request().End()
	switch {
	case len(calls) == 0 && failed && certain:
		return false, causechain.Own
	case len(calls) == 0, !failed && ctx.Err() != nil:
		// If the client has gone, it is unknown whether the request would have succeeded.
		return false, ""
	}
	var causes []causechain.Cause
	paused := false
	now := clock.Now()
	for _, c := range calls {
		failureRate, optional := dependence.Process.Record(now, dependence.Kind{Service: c.Service, Final: c.Final, NameOnly: c.NameOnly}, failed)
		if failed && !optional {
			if failureRate > dependence.BlameThreshold && !c.NameOnly {
				downstream = true
			}
			if failureRate >= dependence.NamingThreshold && mayName(now, &c) {
				causes = addCause(causes, &c)
			}
		}
		paused = paused || c.Timeout > 0 && procpause.LongestDelay(now, pauseLookback(&c)) > c.Timeout/2
	}
	if paused { // a process pause may have caused the timeout, rather than the service
		return downstream, ""
	}
	return downstream, causechain.Encode(causes)
}

// mayName reports whether a failure is certain enough for the cause chain.
func mayName(now time.Duration, c *attempts.Failure) bool {
	if !c.NameOnly {
		return !c.Uncertain
	}
	if procpause.RunQueueDelay(now) > 0 {
		return false // The call may have run out of time in this process.
	}
	return !dependence.Process.Tolerates(now, c.Service)
}

// addCause names a service at most once.
func addCause(causes []causechain.Cause, c *attempts.Failure) []causechain.Cause {
	i := slices.IndexFunc(causes, func(known causechain.Cause) bool { return known.Service == c.Service })
	if i < 0 {
		return append(causes, causechain.Cause{Service: c.Service, Downstream: c.Cause})
	}
	causes[i].Downstream = cmp.Or(causes[i].Downstream, c.Cause)
	return causes
}

// recentPauses is how long after a process pause a timeout may be due to it.
const recentPauses = 2 * time.Second

// pauseLookback returns how far back a process pause casts doubt on the service's fault for c.
func pauseLookback(c *attempts.Failure) time.Duration {
	if c.Refused { // a refusal results from earlier failures
		return procpause.DelayMemory
	}
	return recentPauses
}
