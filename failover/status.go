package failover

import (
	"context"
	"errors"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// Status says what the callers of a service experience in this process, and why. The log, incident
// records, metrics and the console are made from the same value.
type Status = inspect.Service

// Status returns what the callers of the service experience. It suits a status page or a periodic
// check, but is too slow to call for every request. Explain adds the evidence and the history.
func (g *Group) Status() Status {
	s := g.shared.Describe(clock.Now())
	model.Renamer(g.givenName).Status(&s)
	return s
}

// countFailure counts a failed call for Status and Hooks.Failed. Every error counts, except for the
// cases below.
func (l *retryLoop) countFailure(ctx context.Context, err error) {
	ended := ctx.Err()
	if errors.Is(ended, context.Canceled) && !l.cancelledLate(ctx) {
		return
	}
	if l.continuesDownload() {
		return
	}
	if ended != nil && l.Terms.LongPoll {
		return // That is how a long poll ends.
	}
	if l.Sent > 0 && l.lastVerdict.Outcome == model.Success {
		return // The error is a valid response, such as "not found".
	}
	if l.lastVerdict.Expected && ended == nil {
		return // The program has marked the error as neutral.
	}
	if l.Sent > 0 {
		l.countLateCall(ctx)
	}
	l.countQuotaRejection(ctx, err)
	l.group.shared.CallFailed(l.Sent > 0)
	l.group.notifyFailed(ctx, err)
}

// countQuotaRejection lets the status and the log know if a quota has caused the error of a call.
func (l *retryLoop) countQuotaRejection(ctx context.Context, err error) {
	if _, byBreaker := err.(*breaker.OpenError); byBreaker {
		return // An outage makes this error frequent, and it wraps no other.
	}
	rejection, ok := errors.AsType[*quota.Error](err)
	if !ok {
		return
	}
	if rejection.Wait == 0 && ctx.Err() != nil {
		return // It had expired on arrival, so even an idle quota would reject it.
	}
	l.group.shared.QuotaRejected(rejection.Quota)
}

// countQuotaDelay lets the status and the log know if the last attempt of a call has waited for a quota.
func (l *retryLoop) countQuotaDelay() {
	if l.Since != 0 {
		return // The wait queue has counted the call.
	}
	if name := acquire.DelayedBy(l.ticket); name != "" {
		l.group.shared.QuotaDelayed(name)
	}
}

func (g *Group) notifyFailed(ctx context.Context, err error) {
	if g.standalone != nil {
		g.standalone.Alert()
	}
	if h := g.current().Hooks.Failed; h != nil {
		h(ctx, g.service, err)
	}
}
