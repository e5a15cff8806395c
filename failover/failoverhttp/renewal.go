package failoverhttp

import (
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// This file replaces the connections of an endpoint. The old ones are kept until a new one has been made,
// because they still work if DNS is down, or if the process has no file descriptors left.

// renewedPool is the copy of the base that an endpoint uses.
type renewedPool struct {
	*http.Transport

	// previous is nil once the copy has made a connection. At an endpoint without calls it stays,
	// but further copies inherit it, so that there is never more than one.
	previous atomic.Pointer[http.Transport]
}

// forEndpoint returns the RoundTripper for an endpoint: the base or its latest copy.
func (c *connPools) forEndpoint(endpoint string) http.RoundTripper {
	if p := c.renewed.All()[endpoint]; p != nil {
		return p.Transport
	}
	return c.base
}

// renew makes later requests to an endpoint use new connections, and returns the RoundTripper for
// them. used is the RoundTripper whose connections are abandoned; if it has already been replaced,
// renew changes nothing. In-flight requests continue on the old connections.
func (c *connPools) renew(endpoint string, used http.RoundTripper) http.RoundTripper {
	if !c.canCopy() {
		if c.httpTransport != nil && !c.sharedBase {
			c.httpTransport.CloseIdleConnections()
		}
		return c.base
	}
	c.renewed.Update(func(all map[string]*renewedPool) {
		if c.forEndpoint(endpoint) != used {
			return
		}
		previous := c.httpTransport
		if old := all[endpoint]; old != nil {
			previous = old.Transport
			if proven := old.previous.Load(); proven != nil {
				old.CloseIdleConnections()
				previous = proven
			}
		} else {
			c.dropRemoved(all)
		}
		next := &renewedPool{Transport: clone(c.httpTransport)}
		next.previous.Store(previous)
		putBounded(all, endpoint, next)
	})
	return c.forEndpoint(endpoint)
}

// dropRemoved deletes the copies of the endpoints that have left the group. A pod that fails is
// often replaced next, so they would pile up, at several kilobytes each.
func (c *connPools) dropRemoved(all map[string]*renewedPool) {
	for name, p := range all {
		if c.hasEndpoint(name) {
			continue
		}
		p.CloseIdleConnections()
		c.closeCopy(p.previous.Load())
		delete(all, name)
	}
}

func (c *connPools) hasEndpoint(name string) bool {
	named := func(e startup.Endpoint) bool { return e.Name == name }
	return slices.ContainsFunc(access.To(c.group).Endpoints(), named)
}

// commit gives up the connections that via has replaced.
func (c *connPools) commit(endpoint string, via http.RoundTripper) {
	p := c.renewed.All()[endpoint]
	if p != nil && p.Transport == via && p.previous.Load() != nil {
		c.closeCopy(p.previous.Swap(nil))
	}
}

// rollBack returns to the connections that via has replaced, and reports whether they were still kept.
func (c *connPools) rollBack(endpoint string, via http.RoundTripper) (done bool) {
	if p := c.renewed.All()[endpoint]; p == nil || p.previous.Load() == nil {
		return false
	}
	c.renewed.Update(func(all map[string]*renewedPool) {
		p := all[endpoint]
		if p == nil || p.Transport != via {
			return
		}
		previous := p.previous.Swap(nil)
		switch previous {
		case nil:
			return
		case c.httpTransport:
			delete(all, endpoint)
		default:
			all[endpoint] = &renewedPool{Transport: previous}
		}
		p.CloseIdleConnections()
		done = true
	})
	return done
}

// closeCopy closes the idle connections of t, unless it is nil or the base, which others may use.
func (c *connPools) closeCopy(t *http.Transport) {
	if t != nil && t != c.httpTransport {
		t.CloseIdleConnections()
	}
}

// choosePool returns the RoundTripper for an attempt, and whether the attempt needs a new
// connection.
func (a *attempt) choosePool() (via http.RoundTripper, fresh bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	via = a.pools.forEndpoint(a.endpoint)
	afterGatewayError := slices.ContainsFunc(a.responses[:], func(r heldResponse) bool {
		return r.resp != nil && r.endpoint == a.endpoint && isGateway(r.resp.StatusCode)
	})
	afterTimeout := a.attempts > 0 && a.pools.canCopy() && a.health.isSuspect()
	probe := attempts.IsProbe(a.loop, a.ctx)
	if !afterGatewayError && !afterTimeout && !probe {
		return via, false
	}
	if dialFailed := a.health.dialFailed.Swap(false); dialFailed {
		return via, false
	}
	if probe && !afterGatewayError {
		return a.pools.renew(a.endpoint, via), true
	}
	return a.pools.unpooled(), true
}

// settleRenewal records whether an attempt that has failed with err got a connection. It reports
// whether the attempt has passed over open connections, on which it should now be sent.
func (a *attempt) settleRenewal(err error, fresh bool) (resend bool) {
	_, asked, got := a.trace.seen()
	if got {
		a.pools.commit(a.endpoint, a.via)
	}
	if got || !asked {
		return false
	}
	suspect := a.health.isSuspect()
	mayRetest := attempts.DescribesLocalDialFailure(err.Error()) || a.idempotent && attempts.IsProbe(a.loop, a.ctx)
	if suspect && !mayRetest {
		return false // The server may be gone, and a request on a dead connection would be lost.
	}
	a.health.dialFailed.Store(true)
	rolledBack := a.pools.rollBack(a.endpoint, a.via)
	passedOver := rolledBack || fresh && a.pools.canCopy()
	hasWorkingConns := passedOver && !suspect
	return hasWorkingConns && a.loop.Err() == nil && a.rewindable(false)
}
