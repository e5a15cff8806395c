package failovergrpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// waitsInConn reports whether the call waits in its Conn until an endpoint is reachable. gRPC waits
// for one connection only, and would not notice that another endpoint is ready. So the attempts of
// such a call fail at once without a connection, and the next endpoint is tried. If none is
// reachable, the call waits in awaitRestart and then goes through the group again.
//
// gRPC itself waits only on a grpc.ClientConn that the application owns; see excludeConnectWait.
func (c *call) waitsInConn() bool { return c.owner != nil && c.waits() }

// deferWaiting prepares a call on the application's connection for a pending config that may set
// waitForReady. gRPC must not wait before excludeConnectWait has run, or the wait would count as
// latency of the endpoint. So attempts fail at once without a connection, and awaitRestart then
// calls excludeConnectWait.
func (c *call) deferWaiting(excludeConnectWait func()) {
	if c.wait == waitUnset {
		c.startWaiting = excludeConnectWait
	}
}

// awaitRestart reports whether a call that has ended with err should go through the group again,
// and waits until it may. a is its last attempt, if there was one.
func (c *call) awaitRestart(a *attempt, err error) bool {
	if err == nil {
		return false
	}
	if rejectsAllLocally(err) && c.waits() && !c.awaitsBreaker {
		c.awaitsBreaker = true
		return true
	}
	if a == nil {
		return false
	}
	if a.waitCutShort && !hasEnded(c.ctx) {
		c.startWaiting()
		c.startWaiting = nil
		return true
	}
	if !c.waitsInConn() {
		return false
	}
	if !a.unsent() || a.ready() {
		return false // The attempt did not fail for lack of a connection.
	}
	if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
		return false
	}
	if c.ctx.Err() == nil {
		c.owner.awaitReady(c.ctx)
	}
	if c.ctx.Err() != nil || c.owner.life.Err() != nil {
		errors.As(err, &c.connectErr)
		return false
	}
	return true
}

// rejectsAllLocally reports whether err comes from a breaker of this process that admits no calls. A
// call waits only for such a breaker, because repeated requests would defeat throttling.
func rejectsAllLocally(err error) bool {
	open, ok := err.(*breaker.OpenError)
	return ok && open.Source == inspect.SourceLocal && open.AdmitRatio == 0
}

// groupContext returns the context with which the call goes through the group. It tells the group
// of WaitForReady only once a breaker has rejected the call, so that other calls allocate nothing.
func (c *call) groupContext(ctx context.Context) context.Context {
	if !c.awaitsBreaker {
		return ctx
	}
	return attempts.With(ctx, func(t *attempts.Terms) { t.WaitForReady = true })
}

// allUnreachable reports whether the call waits for an endpoint, and none is ready or still
// untried. Further attempts would only cost tokens.
func (c *call) allUnreachable() bool {
	if !c.waitsInConn() {
		return false
	}
	for _, l := range c.owner.links.load() {
		if st := l.state(); st == connectivity.Ready || st == connectivity.Idle {
			return false
		}
	}
	return true
}

// readyPollInterval is how often a Conn checks for a reachable endpoint while calls wait for one.
const readyPollInterval = 20 * time.Millisecond

// awaitReady waits until an endpoint can be reached, or until ctx or the Conn ends.
func (c *Conn) awaitReady(ctx context.Context) {
	c.mu.Lock()
	if c.ready == nil && c.life.Err() == nil {
		c.ready = make(chan struct{})
		c.calls.Go(c.watchReady) // one goroutine for all waiting calls
	}
	ready := c.ready
	c.mu.Unlock()
	select {
	case <-ready:
	case <-ctx.Done():
	case <-c.life.Done():
	}
}

// watchReady closes c.ready once an endpoint is reachable or the Conn is closed.
func (c *Conn) watchReady() {
	for found := false; !found && c.life.Err() == nil; {
		c.links.each(func(l *link) {
			switch l.GetState() {
			case connectivity.Ready:
				found = true
			case connectivity.Idle:
				l.Connect()
			case connectivity.TransientFailure:
				l.pollName(c.life)
			case connectivity.Connecting, connectivity.Shutdown:
			}
		})
		select {
		case <-c.life.Done():
		case <-time.After(readyPollInterval):
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.ready)
	c.ready = nil
}
