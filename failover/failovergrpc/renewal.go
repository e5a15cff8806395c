package failovergrpc

import (
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file keeps a replaced connection until its successor is ready, because it still works if DNS is
// down, or if the process has no file descriptors left.

// maxConnectWait is how long calls wait for a new connection before they return to the previous one.
const maxConnectWait = time.Second

// renewTentatively replaces l, and keeps it as the fallback if it is connected.
func (l *link) renewTentatively() {
	if !isReady(l.ClientConn) {
		l.links.renew(l)
		return
	}
	l.previous.Swap(nil).release()
	l.links.replace(l, false, l.name, l)
}

// settleRenewal drops the fallback once it is useless. err is the result of an attempt on l, or nil.
func (l *link) settleRenewal(err error) {
	previous := l.previous.Load()
	switch {
	case previous == nil:
	case isReady(l.ClientConn), !isReady(previous.ClientConn):
		l.previous.Swap(nil).release()
	case err != nil && attempts.DescribesLocalDialFailure(err.Error()):
		previous.unresponsive.Store(false) // Nothing shows that the server is gone, so it gets another try.
	}
}

// acquirePrevious returns the fallback with a new reference if l cannot connect, and otherwise nil.
func (l *link) acquirePrevious(a *attempt) *link {
	l.settleRenewal(nil)
	previous := l.previous.Load()
	if previous == nil {
		return nil
	}
	state := l.state()
	overdue := state == connectivity.Connecting && clock.Now()-l.createdAt >= maxConnectWait
	if state != connectivity.TransientFailure && !overdue {
		return nil
	}
	if previous.unresponsive.Load() && !previous.retestsWith(a) {
		return nil
	}
	l.Connect() // A parked link would never try.
	if !previous.acquire() {
		return nil
	}
	return previous
}

// retestsWith reports whether an attempt tests an unresponsive link. Every second probe does, unless its
// call would be lost on a dead connection.
func (l *link) retestsWith(a *attempt) bool {
	if !a.probe || !a.call.MayRepeat() {
		return false
	}
	return l.probes.Add(1)%2 == 0
}
