package failoverhttp

import (
	"context"
	"net/http"
	"time"
)

// cancelGrace is how long after a context's deadline Request.Cancel may be closed for the same
// timeout.
const cancelGrace = 20 * time.Millisecond

// awaitCancel gives an http.Client time to notice that its Timeout has expired, which it signals by
// closing Request.Cancel. Only then does the Client's error name the timeout.
func awaitCancel(req *http.Request) {
	// Deprecated, but http.Client uses it.
	if cancelChan := req.Cancel; cancelChan != nil && req.Context().Err() == context.DeadlineExceeded {
		await(cancelChan, cancelGrace)
	}
}

// callerGone reports whether the caller has given up, by the context or by Request.Cancel.
func (x *exchange) callerGone() bool {
	select {
	case <-x.cancelChan:
		x.handleCancel()
	default:
	}
	return x.ctx.Err() != nil
}

// watchCancel makes Request.Cancel end the wait before the next attempt. During an attempt the base
// watches that channel.
func (x *exchange) watchCancel() {
	if x.cancelChan == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.watched {
		return
	}
	x.watched = true
	go func() {
		select {
		case <-x.cancelChan:
			x.handleCancel()
		case <-x.ctx.Done():
		}
	}()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// handleCancel ends the context of the call after Request.Cancel was closed. When the Timeout of an
// http.Client expires, the Client closes Request.Cancel while the context reaches its deadline.
// handleCancel then waits for the deadline, because a deadline counts against an endpoint and a
// cancellation does not.
func (x *exchange) handleCancel() {
	if d, ok := x.ctx.Deadline(); ok && time.Until(d) <= 0 {
		<-x.ctx.Done()
		return
	}
	x.cancel()
}
