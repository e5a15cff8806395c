package failover

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// errUnknown is the error of an attempt at a name of which nobody knows yet where its servers are.
var errUnknown = &net.OpError{Op: "dial", Err: errors.New("no lookup has found the servers behind this name yet")}

// unknown reports whether the endpoint is a name that must not be called itself: its servers may be found soon, or they
// have other ports.
func (t *target) unknown() bool {
	return t.itself && t.pod.source.named() && (t.first != nil || t.pod.source.blind)
}

// isKnown reports whether the first attempt of a call can go to a pod without waiting for a lookup.
func (t *target) isKnown() bool { return !t.itself && !t.Away() }

// waits reports whether the call waits for an answer before it goes to t. That is so for a name of which there was none.
// Other endpoints are worth a try: those that are given for the time until Config.Discover answers, and those of one IP
// family. Only if they are not reached, and never were, the call waits for the answer that may have better ones.
//
// A call also waits for an answer if no endpoint could be reached lately: all servers may have been replaced.
func (w *way) waits(t *target) bool {
	switch {
	case t.pod == nil, t.itself && t.first == nil:
		return false
	case t.itself && t.pod.source.named():
		return true
	case t.first != nil && w.last != nil && attempts.Unreached(w.last) && !t.pod.source.reached.Load():
		return true
	}
	return !t.itself && t.Away() && w.nowhere()
}

// nowhere reports whether the latest attempt at each endpoint did not reach it.
func (r *routes) nowhere() bool {
	return !slices.ContainsFunc(r.targets, func(t *target) bool { return !t.off && !t.Away() })
}

// find chooses anew for a call whose endpoint only stands for others, or that waits for an answer. It chooses
// among what has been found meanwhile. The wait ends with the call, or after a second if there is something else to try.
func (w *way) find(ctx context.Context) {
	g := w.group
	var late <-chan time.Time
	for now := g.routes.Load(); ; now = g.latest() {
		if now != w.routes {
			w.routes = now
			w.step = w.course.Begin(&w.Table, now)
		} else if late != nil {
			return // nothing has changed, or the group is closed
		}
		t := w.targets[w.step.At]
		if !w.waits(t) {
			return
		}
		answer := t.first
		if answer == nil {
			answer = g.news(t.pod.source, w.last != nil)
		}
		if answer == nil {
			return
		}
		if late == nil {
			late = time.After(w.longest(t))
		}
		select {
		case <-answer:
		case <-late:
			return
		case <-ctx.Done():
			return
		case <-w.terms.End():
			return
		}
	}
}

// latest returns the routes after a change that is under way.
func (g *Group) latest() *routes {
	defer g.hold().Unlock()
	return g.routes.Load()
}

// hold locks the mutex that guards the sources, which a Route has from its group.
func (g *Group) hold() *sync.Mutex {
	if g.whole != nil {
		g = g.whole
	}
	g.mu.Lock()
	return &g.mu
}

// longest returns how long a call may wait for an answer before it goes to t.
func (w *way) longest(t *target) time.Duration {
	again := w.last != nil && t.pod.source.named() && w.nowhere()
	if !again && slices.ContainsFunc(w.targets, func(t *target) bool { return t.first == nil || !t.unknown() }) {
		return time.Second
	}
	return dnsTimeout
}
