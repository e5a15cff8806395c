// Package priority assigns a criticality to calls, for load shedding. [With] gives the calls of a
// context a [Class], such as [Sheddable], and [Of] reads it.
//
// If an endpoint lacks the capacity for all calls, the least critical ones are shed first:
//
//	ctx = priority.With(ctx, priority.Sheddable)
//	resp, err := client.Do(req.WithContext(ctx))
//
// Classes decide which calls are admitted, and not how many. They apply to everything that a
// failover.Group sends, and to any breaker that has a cluster. Retries may use less capacity than
// first attempts, whatever their class.
//
// # Between services
//
// The class is propagated with calls to endpoints that are marked as Internal. A server adopts it
// if it uses retryhttp.Handler or the interceptors of retrygrpc, and makes its own calls with the
// request's context. A call that is made on behalf of a request has at most that request's class,
// so work for a sheddable request cannot displace other calls.
//
// A server ignores the class CriticalPlus unless it trusts its clients; see [Trust].
//
// For gRPC, call Trust in an interceptor that runs before that of retrygrpc.
package priority

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/criticality/userhash"
)

// Class is the criticality of a call. The zero Class is Critical.
type Class = inspect.Class

// The classes, the highest first.
const (
	CriticalPlus  = inspect.CriticalPlus  // a few vital calls, such as a checkout
	Critical      = inspect.Critical      // calls that users wait for; the default
	SheddablePlus = inspect.SheddablePlus // calls that can wait minutes, such as jobs
	Sheddable     = inspect.Sheddable     // optional calls, such as prefetching
)

// With returns a context whose calls have the class c. In the context of a request that has a class
// itself, calls get at most that one.
func With(ctx context.Context, c Class) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) { p.Class, p.HasClass = min(max(c, p.MaxClass), Sheddable), true })
}

// Of returns the class of the calls that are made with a context.
func Of(ctx context.Context) Class { return attempts.Of(ctx).Priority.Class }

// ForUser returns a context whose calls are made for the given user. While a class is partly shed,
// either all calls of a user are admitted or none, because a page that needs ten calls is useless
// if five are refused. The choice of users changes every hour, and is the same in all processes
// with the same gossip key.
//
// user can be any text that is the same for all calls of a user. It does not leave this process. It
// may be chosen by the user, because without the key it is impossible to tell which values are
// favored.
//
// Without ForUser, the calls that a server makes for one request are admitted or refused together,
// if it uses retryhttp.Handler or the interceptors of retrygrpc. ForUser has no effect in the
// context of a request whose user was already set by a client that is trusted with CriticalPlus.
func ForUser(ctx context.Context, user string) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) {
		if !p.HashFromClient {
			p.UserHash = userhash.Of(user, time.Now())
		}
	})
}

// Trust returns a context for a server whose clients may give their requests classes up to most.
// Without it they can only lower the class. Use it where only your own services can connect, such
// as on a separate listener:
//
//	server := &http.Server{
//		Handler:     retryhttp.Handler(mux),
//		BaseContext: func(net.Listener) context.Context { return priority.Trust(context.Background(), priority.CriticalPlus) },
//	}
//
// If most is below Critical, requests without a class get the class most.
func Trust(ctx context.Context, most Class) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) { p.Trusted = min(max(most, CriticalPlus), Sheddable) })
}
