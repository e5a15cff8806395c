package failover

import (
	"context"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file has the part of active/passive failover that runs in calls: they report their outcomes,
// and follow a switch.

// observe records how an attempt at t has ended, unless t has become passive meanwhile.
func (s *switcher) observe(t *target, outcome model.Outcome, r *attempts.Result, now time.Duration) {
	succeeded := outcome == model.Success || outcome == model.Neutral && r.FromServer()
	if !succeeded && outcome == model.Neutral || t.group.hasLeft(t) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.inUse != s.machine.Active():
	case succeeded:
		s.machine.Succeeded(now)
	default:
		s.machine.Failed(now, outcome == model.Slow)
	}
}

// hasLeft reports whether an active/passive group has stopped using t.
func (g *Group) hasLeft(t *target) bool {
	if g.switcher == nil {
		return false
	}
	now := g.table.Load().find(t.Name)
	return now == nil || now.endpointStats != t.endpointStats
}

// movesAtFailover reports whether an attempt with the given timeout is cancelled and repeated when
// the group fails over.
func (t *target) movesAtFailover(terms *attempts.Terms, timeout time.Duration) bool {
	return terms.AttemptTimeout(timeout) <= 0 && terms.MayRepeat() && terms.Stopwatch == nil && !t.group.singleAttempt(terms)
}

// tenure is a context that is cancelled when the group fails over from the entry in use.
type tenure struct {
	context.Context //nolint:containedctx // it is a context itself
	end             context.CancelFunc
}

func newTenure() *tenure {
	ctx, end := context.WithCancel(context.Background())
	return &tenure{ctx, end}
}

// errFailedOver is the cause with which an attempt at the previous entry is cancelled.
var errFailedOver = fmt.Errorf("failover: the attempt was cancelled because its endpoint is down, and the group has switched: %w", context.DeadlineExceeded)

// untilFailover returns a context for an attempt without a timeout, which would otherwise hang at a
// dead endpoint until its call's deadline. Call stop when the attempt is over.
func (s *switcher) untilFailover(ctx context.Context, t *target) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	unwatch := context.AfterFunc(s.tenure.Load(), func() {
		if t.group.hasLeft(t) { // attempts at the new entry may begin before the old tenure has ended
			cancel(errFailedOver)
		}
	})
	return ctx, func() { unwatch(); cancel(nil) }
}
