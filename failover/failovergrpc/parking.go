package failovergrpc

import (
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
)

// A grpc.ClientConn that has failed to connect redials by itself, and nothing but closing it stops
// that. During an outage, the dials of a fleet would therefore grow with the number of replicas,
// although its probes do not.
//
// So while the shared circuit breaker of an endpoint is open, a Conn replaces a link that has
// failed with a parked one, which is idle and dials only for an attempt. A parked link connects
// when that breaker is no longer open.

// parkInterval is how often a Conn checks its failing links. It is shorter than gRPC's first
// reconnect backoff, so that the link of a failed probe is parked before it redials.
const parkInterval = 500 * time.Millisecond

// suspects holds the keys of the links that may be failing or are parked. Conn.watchSuspects
// removes a key, even without calls, once its link is connected, idle or gone.
type suspects struct {
	mu       sync.Mutex
	groups   map[linkKey]*failover.Group // the group or route whose breaker applies
	watching bool                        // Conn.watchSuspects is running
}

// suspect makes the Conn watch a link on which an attempt has failed, unless the link is connected.
func (c *Conn) suspect(l *link, g *failover.Group) {
	if l.GetState() == connectivity.Ready {
		return
	}
	s := &c.suspects
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.groups == nil {
		s.groups = map[linkKey]*failover.Group{}
	}
	s.groups[l.key] = g
	if !s.watching && c.begin() {
		s.watching = true
		go c.watchSuspects()
	}
}

// watchSuspects runs until no link is failing or parked, or until the Conn is closed.
func (c *Conn) watchSuspects() {
	defer c.calls.Done()
	tick := time.NewTicker(parkInterval)
	defer tick.Stop()
	for {
		select {
		case <-c.life.Done():
			return
		case <-tick.C:
		}
		if !c.checkSuspects() {
			return
		}
	}
}

// checkSuspects parks and reconnects links, and reports whether any suspect remains.
func (c *Conn) checkSuspects() bool {
	s := &c.suspects
	s.mu.Lock()
	remaining := s.groups
	s.groups = nil // Attempts that fail during the check start a new map.
	s.mu.Unlock()

	states := map[*failover.Group][]inspect.Endpoint{}
	maps.DeleteFunc(remaining, func(p linkKey, g *failover.Group) bool {
		if states[g] == nil {
			states[g] = g.Explain().Endpoints
		}
		outage := slices.ContainsFunc(states[g], func(e inspect.Endpoint) bool {
			return e.Name == p.name && e.State == breaker.Open && e.Source == inspect.SourceCluster
		})
		return !c.checkLink(c.links.load()[p], outage)
	})

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(remaining, s.groups)
	s.groups, s.watching = remaining, len(remaining) > 0
	return s.watching
}

// checkLink parks or reconnects a link, and reports whether it needs further checks. The link may
// be nil.
func (c *Conn) checkLink(l *link, outage bool) bool {
	if l == nil {
		return false
	}
	state := l.GetState()
	if state == connectivity.Idle && l.parked.Load() {
		if !outage {
			l.Connect()
		}
		return true
	}
	l.parked.Store(false)
	if state == connectivity.TransientFailure && outage && !c.awaitsReady() {
		c.links.replace(l, true, l.name, nil)
	}
	return state == connectivity.TransientFailure || state == connectivity.Connecting
}

// awaitsReady reports whether calls with WaitForReady are waiting for a connection. They rely on
// gRPC's redials.
func (c *Conn) awaitsReady() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ready != nil
}

// state is GetState, except that a parked link has the state of the failed link that it has
// replaced.
func (l *link) state() connectivity.State {
	state := l.GetState()
	if state == connectivity.Idle && l.parked.Load() {
		return connectivity.TransientFailure
	}
	return state
}
