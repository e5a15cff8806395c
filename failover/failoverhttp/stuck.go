package failoverhttp

import (
	"context"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
)

// This file lets the group cancel a first request that is stuck at its endpoint; see access.Watch.

// watch is the context of the first send of an exchange.
type watch struct {
	access.Watch
	group    *failover.Group
	endpoint string
}

// newExchange returns an exchange of the group g. Only one that has other endpoints to go to pays for
// a watch, which shares its allocation.
func newExchange(g *failover.Group) *exchange {
	if !access.To(g).HasSeveralEndpoints() {
		return &exchange{group: g}
	}
	both := new(struct {
		exchange exchange
		watch    watch
	})
	both.exchange.group, both.exchange.watch = g, &both.watch
	return &both.exchange
}

func (w *watch) begin(ctx context.Context, g *failover.Group, endpoint string) context.Context {
	w.group, w.endpoint = g, endpoint
	return w.Begin(ctx, w)
}

// Destination implements access.Request.
func (w *watch) Destination() (access.Holder, string) { return w.group, w.endpoint }

// MayMove implements access.Request.
func (*watch) MayMove() bool { return true }

// mayWatch reports whether the request could go to another endpoint while the first may still run it.
func (x *exchange) mayWatch() bool {
	if x.watch == nil || x.outer != nil {
		return false
	}
	return x.mayOverlap()
}

// stopWatch ends the watch when the base has returned, and returns the error of the send.
// If the watch has cancelled the request, it becomes a.loop, so that the error counts as a timeout.
func (a *attempt) stopWatch(life *lifetime.Life, err error) error {
	cancelled, release := a.watch.Stop()
	life.Adopt(release)
	if !cancelled {
		return err
	}
	a.loop = a.watch
	if err == nil { // The body of the response is already being cut off.
		err = context.Cause(a.loop)
	}
	return err
}
