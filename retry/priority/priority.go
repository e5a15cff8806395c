// Package priority says how much calls matter. When there is not room for all calls to an endpoint, those that matter most
// go first:
//
//	ctx = priority.With(ctx, priority.Sheddable)
//	resp, err := client.Do(req.WithContext(ctx))
//
// Classes say which calls go, and not how many. They work with everything that a failover.Group sends, and with any
// breaker that has a cluster. Retries have less room than first attempts, whatever their class.
//
// # Between services
//
// The class travels with the calls to endpoints that are marked as Internal. The servers take it over if they
// use retryhttp.Handler or the interceptors of retrygrpc, and make their own calls with the request's context. A call
// that is made for another one has at most its class: nothing that is done for a sheddable call can push others aside.
//
// Nobody can give a request to somebody else's server the class CriticalPlus, unless that server trusts its
// clients. See Trust.
package priority

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/model/criticality/userhash"
)

// Class says how much a call matters. The zero Class is Critical.
type Class = criticality.Class

// The classes, the highest first.
const (
	CriticalPlus  = criticality.CriticalPlus  // what the business lives on, and a small part of all calls, such as a checkout
	Critical      = criticality.Critical      // all that users wait for, and every call without a class
	SheddablePlus = criticality.SheddablePlus // what can wait for minutes, such as a job that is tried again
	Sheddable     = criticality.Sheddable     // what nobody misses, such as prefetching
)

// With returns a context whose calls have a class. In the context of a request that has a class itself, calls get at
// most that one.
func With(ctx context.Context, c Class) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) { p.Class, p.Given = min(max(c, p.Most), Sheddable), true })
}

// Of returns the class of the calls that are made with a context.
func Of(ctx context.Context) Class { return attempts.Of(ctx).Priority.Class }

// ForUser says for whom the calls of a context are made. While only a part of the calls of a class may go, all calls of a
// user go, or none does: a page that needs ten calls is of no use if five of them are refused. Which users that are changes
// every hour, and is the same in all processes with the same gossip key. user can be any text that is the same for all calls of a
// user, and does not leave this process. Users may choose it: nobody can tell without the key which ones come first.
//
// Without ForUser, the calls that a server makes for the same request go or are refused together, if it uses
// retryhttp.Handler or the interceptors of retrygrpc. In the context of a request for which a client that is
// trusted with CriticalPlus has said this already, ForUser changes nothing.
func ForUser(ctx context.Context, user string) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) {
		if !p.Told {
			p.Turn = userhash.Of(user, time.Now())
		}
	})
}

// Trust returns a context for a server whose clients may give their requests classes up to most. Without it they can
// only lower them. Use it where only your own services get through, such as at a listener of their own:
//
//	server := &http.Server{
//		Handler:     retryhttp.Handler(mux),
//		BaseContext: func(net.Listener) context.Context { return priority.Trust(context.Background(), priority.CriticalPlus) },
//	}
//
// With a most below Critical, requests without a class get that one.
func Trust(ctx context.Context, most Class) context.Context {
	return attempts.WithPriority(ctx, func(p *attempts.Priority) { p.Trusted = min(max(most, CriticalPlus), Sheddable) })
}
