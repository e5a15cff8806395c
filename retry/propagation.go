package retry

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// WithPrevious returns the context for serving a request before which n attempts were made. It
// is for servers that do not use retryhttp or retrygrpc. A number below 0 counts as 0, and one
// above 10 as 10. If ctx already has a number, the larger one counts.
//
// If the number is above 0, a retry made while serving the request costs two tokens of its
// Budget instead of one, and a first attempt costs one. That ends after ten seconds, since a
// stream that was opened again may last for days.
//
// All requests share that Budget, so n must come from a trusted client. By default, packages
// retryhttp, retrygrpc and otel trust no client: a request that its client marks as a retry gets no
// retries itself, and costs the Budget nothing.
func WithPrevious(ctx context.Context, n int) context.Context { return attempts.Serve(ctx, n, false) }

// Previous returns how many attempts came before. In the context of a request that is being served,
// it is the number that the client sent. In the context of an attempt, it includes the earlier
// attempts of the same call. That is the number, from 0 to 10, that an attempt sends to the next
// hop. Send it only to your own services.
//
// After ten seconds the number is 0, because the later work of a long-lived attempt, such as a
// consumer that has reconnected, does not repeat the earlier attempts.
func Previous(ctx context.Context) int { return attempts.Of(ctx).Previous() }

// Discourage makes the server tell the client of the current request not to retry if the
// request fails within a minute. Call it in a server if a retry would be useless whichever
// replica it reached. It has no effect unless ctx is that of a request that is being served: it
// comes from retryhttp, retrygrpc or WithPrevious. It is safe for concurrent use.
func Discourage(ctx context.Context) { attempts.Of(ctx).Request().Forbid() }

// Discouraged reports whether the client of the current request should be told not to retry if the
// request fails. It is true for a minute after Discourage, and after a call made for this request
// has given up for one of these reasons:
//
//   - Its budget was empty.
//   - The cluster or an operator refused it, or had turned retries off.
//   - Its server wanted no retry (a negative After).
//   - It timed out at an endpoint of a failover.Group whose usual latency is close to the timeout.
//   - An attempt timed out, and there was no further one, or its breaker refused that.
//
// A single attempt that times out, as with MaxAttempts 1, does not count unless the request is
// itself a retry: nothing has been retried yet, so the caller may retry once.
//
// A refusal by a local breaker does not count otherwise, because another replica may get through.
// Nor does a call that has used all its attempts. Discouraged is safe for concurrent use.
//
// As a result, the hop next to the failure makes the retries. The price is that the budgets of its
// callers stay unused when more calls fail than that hop can retry.
func Discouraged(ctx context.Context) bool { return attempts.Of(ctx).Request().Discouraged() }

// Deadline is like ctx.Deadline, but includes the timeout of the client whose request retryhttp is
// serving. That timeout is lifted when the response begins, so no context reports it as a deadline.
// Once it is lifted, and for work that is detached from the request, Deadline equals ctx.Deadline.
//
// The calls of this library pass the timeout on by themselves. Use Deadline to give it to another
// client, for a call that must end before the response begins:
//
//	if deadline, ok := retry.Deadline(ctx); ok {
//		var cancel context.CancelFunc
//		ctx, cancel = context.WithDeadline(ctx, deadline)
//		defer cancel()
//	}
func Deadline(ctx context.Context) (deadline time.Time, ok bool) { return attempts.Deadline(ctx) }
