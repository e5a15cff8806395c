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

// errUnresolved is the error of an attempt at a name of which nobody knows yet where its servers are.
var errUnresolved = &net.OpError{Op: "dial", Err: errors.New("no lookup has found the servers behind this name yet")}

// unresolved reports whether the endpoint is a name that must not be called itself: its servers may be found soon, or they
// have other ports.
func (t *target) unresolved() bool {
	return t.placeholder && t.pod.source.isDNS() && (t.firstLookup != nil || t.pod.source.needsSRV)
}

// needsNoLookup reports whether the first attempt of a call can go to a pod without waiting for a lookup.
func (t *target) needsNoLookup() bool { return !t.placeholder && !t.Away() }

// needsLookup reports whether the call waits for an answer before it goes to t. That is so for a name of which there was none.
// Other endpoints are worth a try: those that are given for the time until Config.Discover answers, and those of one IP
// family. Only if they are not reached, and never were, the call waits for the answer that may have better ones.
//
// A call also waits for an answer if no endpoint could be reached lately: all servers may have been replaced.
func (l *retryLoop) needsLookup(t *target) bool {
	switch {
	case t.pod == nil, t.placeholder && t.firstLookup == nil:
		return false
	case t.placeholder && t.pod.source.isDNS():
		return true
	case t.firstLookup != nil && l.lastErr != nil && attempts.Unreached(l.lastErr) && !t.pod.source.reached.Load():
		return true
	}
	return !t.placeholder && t.Away() && l.allUnreachable()
}

// allUnreachable reports whether the latest attempt at each endpoint did not reach it.
func (r *endpointTable) allUnreachable() bool {
	return !slices.ContainsFunc(r.targets, func(t *target) bool { return !t.off && !t.Away() })
}

// awaitLookup chooses anew for a call whose endpoint only stands for others, or that waits for an answer. It chooses
// among what has been found meanwhile. The wait ends with the call, or after a second if there is something else to try.
func (l *retryLoop) awaitLookup(ctx context.Context) {
	g := l.group
	var late <-chan time.Time
	for now := g.routes.Load(); ; now = g.latestTable() {
		if now != l.endpointTable {
			l.endpointTable = now
			l.step = l.course.Begin(&l.Table, now)
		} else if late != nil {
			return // nothing has changed, or the group is closed
		}
		t := l.targets[l.step.At]
		if !l.needsLookup(t) {
			return
		}
		answer := t.firstLookup
		if answer == nil {
			answer = g.freshLookup(t.pod.source, l.lastErr != nil)
		}
		if answer == nil {
			return
		}
		if late == nil {
			late = time.After(l.maxLookupWait(t))
		}
		select {
		case <-answer:
		case <-late:
			return
		case <-ctx.Done():
			return
		case <-l.terms.End():
			return
		}
	}
}

// latestTable returns the routes after a change that is under way.
func (g *Group) latestTable() *endpointTable {
	defer g.lockSources().Unlock()
	return g.routes.Load()
}

// lockSources locks the mutex that guards the sources, which a Route has from its group.
func (g *Group) lockSources() *sync.Mutex {
	if g.whole != nil {
		g = g.whole
	}
	g.mu.Lock()
	return &g.mu
}

// maxLookupWait returns how long a call may wait for an answer before it goes to t.
func (l *retryLoop) maxLookupWait(t *target) time.Duration {
	again := l.lastErr != nil && t.pod.source.isDNS() && l.allUnreachable()
	if !again && slices.ContainsFunc(l.targets, func(t *target) bool { return t.firstLookup == nil || !t.unresolved() }) {
		return time.Second
	}
	return dnsTimeout
}
