package failovergrpc

import "github.com/murmuration-go/murmuration/failover/internal/access"

// This file lets the group cancel the first attempt of a unary call that is stuck at its endpoint; see
// access.Watch. Streams are not watched, because a first message may be late by design.

// mayWatch reports whether the attempt that begins is the first, and could be repeated at another endpoint.
func (u *unaryCall) mayWatch() bool {
	if u.newReply != nil {
		return false // A hedge moves the call, and may be running this code too.
	}
	return access.To(u.group).HasSeveralEndpoints() && u.watch == nil && u.MayRepeat()
}

// endWatch records the end of the call.
func (u *unaryCall) endWatch() {
	if u.watch != nil {
		u.watch.End()
	}
}

// Destination implements access.Request.
func (a *attempt) Destination() (access.Holder, string) { return a.group, a.endpoint }

// MayMove implements access.Request.
func (a *attempt) MayMove() bool { return !a.saw(seenHeaders | seenMessage | seenWithoutResend) }
