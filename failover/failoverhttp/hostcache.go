package failoverhttp

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file manages the hosts of a PerHost that are not configured. It creates their transports,
// decides which of them get their own service name, and evicts them.

const (
	// otherHosts is the service name of all hosts that have no name of their own.
	otherHosts = "other_hosts"

	// A name is never taken back, because metrics keep their labels. So the number of names is
	// limited for the life of the cache, and most are kept for busy hosts, which the other replicas
	// are likely to call too.
	earlyNames   = 8   // for the hosts that are called first
	maxNames     = 32  // in total
	busyRequests = 100 // after which a host gets a name, if one is left

	// idleSweeps is how many sweeps make up the idle timeout.
	idleSweeps = 4
)

// serviceName returns the name of a host as a service. A name that is too long, together with that of
// any of its routes, is shortened and ends with its hash.
func serviceName(o origin, routes map[string]failover.Route) string {
	const hashBytes = len("~01234567")
	name, limit := o.String(), coord.MaxName
	for route := range routes {
		limit = max(min(limit, coord.MaxName-len("/"+route)), hashBytes)
	}
	if coord.CheckName(name) == nil && len(name) <= limit {
		return name
	}
	h := fnv.New32a()
	h.Write([]byte(name))
	return fmt.Sprintf("%s~%08x", strings.ToValidUTF8(name[:min(len(name), limit-hashBytes)], ""), h.Sum32())
}

// cachedHost is the state of one host.
type cachedHost struct {
	origin    origin
	transport *Transport
	users     atomic.Int32 // in-flight requests, plus 1 for the cache; at 0 the group is closed
	untilBusy atomic.Int32 // requests until the host may get a name; at most 0 once that is decided
	sweeps    atomic.Int32 // sweeps since its last request
	reused    atomic.Bool  // the CLOCK bit: it has had a request since the hand last passed it
	slot      int          // index in hostCache.ring
}

// retain adds a user. It returns false if the last one has already closed the group.
func (h *cachedHost) retain() bool {
	for {
		n := h.users.Load()
		if n == 0 {
			return false
		}
		if h.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// release ends one use of a host. The last one closes its group, so eviction ends no call.
func (c *hostCache) release(h *cachedHost) {
	if h.users.Add(-1) == 0 {
		c.mu.Lock()
		delete(c.inUse, h)
		c.mu.Unlock()
		_ = h.transport.group.Close()
		h.transport.closeCopies()
	}
}

// hostCache evicts by the CLOCK algorithm, so a request to a known host takes no lock.
type hostCache struct {
	capacity     int
	idleTimeout  time.Duration
	newTransport func(o origin, named bool) (*Transport, error)
	hosts        sync.Map // *cachedHost by origin; sweep evicts those without requests

	mu      sync.Mutex
	ring    []*cachedHost
	hand    int
	inUse   map[*cachedHost]bool // the hosts of the ring, and evicted ones that still have requests
	named   map[origin]bool      // never shrinks; see maxNames
	sweeper *time.Timer          // nil while the cache is empty
	closed  bool
}

func newHostCache(capacity int, idleTimeout time.Duration, newTransport func(origin, bool) (*Transport, error)) *hostCache {
	return &hostCache{capacity: capacity, idleTimeout: idleTimeout, newTransport: newTransport, named: map[origin]bool{}, inUse: map[*cachedHost]bool{}}
}

func (c *hostCache) find(o origin) *cachedHost {
	v, _ := c.hosts.Load(o)
	h, _ := v.(*cachedHost)
	return h
}

// acquire returns the host for a request. Call release when the request has returned.
func (c *hostCache) acquire(o origin) (*cachedHost, error) {
	h := c.find(o)
	if h != nil && h.untilBusy.Load() > 0 {
		left := h.untilBusy.Add(-1)
		if left == 0 {
			c.promote(h)
			h = c.find(o)
		}
	}
	if h == nil || !h.retain() {
		return c.add(o)
	}
	if h.sweeps.Load() != 0 || !h.reused.Load() { // the check spares most requests the writes
		h.sweeps.Store(0)
		h.reused.Store(true)
	}
	return h, nil
}

// promote gives a busy host a name if one is left. It drops the host, so that it is recreated under
// that name.
func (c *hostCache) promote(h *cachedHost) {
	c.mu.Lock()
	promoted := len(c.named) < maxNames && c.find(h.origin) == h
	if promoted {
		c.named[h.origin] = true
		c.remove(h)
	}
	c.mu.Unlock()
	if promoted {
		c.release(h)
	}
}

// add makes a host, and evicts another one if the cache is full. The program's hooks run without
// the lock, so two requests may make the same host at once; one of the two is then dropped.
func (c *hostCache) add(o origin) (*cachedHost, error) {
	o.name, o.port = strings.Clone(o.name), strings.Clone(o.port) // they may be parts of a long URL
	c.mu.Lock()
	if len(c.named) < earlyNames {
		c.named[o] = true
	}
	named := c.named[o]
	c.mu.Unlock()

	t, err := c.newTransport(o, named)
	if err != nil {
		return nil, err
	}
	h := &cachedHost{origin: o, transport: t}
	h.users.Store(1)
	if !named {
		h.untilBusy.Store(busyRequests - 1)
	}
	kept, dropped := c.insert(h)
	if dropped != nil {
		c.release(dropped)
	}
	if kept == nil {
		return nil, failover.ErrClosed
	}
	return kept, nil
}

// insert returns the retained host for the origin of h, which is nil if the cache is closed.
// dropped is the host that must be released, if any.
func (c *hostCache) insert(h *cachedHost) (kept, dropped *cachedHost) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if existing := c.find(h.origin); existing != nil {
		existing.retain()
		return existing, h
	}
	if c.closed {
		return nil, h
	}
	if len(c.ring) < c.capacity {
		h.slot = len(c.ring)
		c.ring = append(c.ring, h)
	} else {
		dropped = c.victim()
		c.hosts.Delete(dropped.origin)
		h.slot = dropped.slot
		c.ring[h.slot] = h
	}
	h.retain()
	c.inUse[h] = true
	c.hosts.Store(h.origin, h)
	if c.sweeper == nil {
		c.sweeper = time.AfterFunc(c.idleTimeout/idleSweeps, c.sweep)
	}
	return h, dropped
}

// victim returns the next host that has had no request since the hand last passed it.
func (c *hostCache) victim() *cachedHost {
	for passed := 0; ; passed++ {
		c.hand = (c.hand + 1) % len(c.ring)
		h := c.ring[c.hand]
		reused := h.reused.Swap(false)
		if !reused || passed == len(c.ring) { // Requests may set the bits as fast as the hand clears them.
			return h
		}
	}
}

// remove takes a host out of the cache. The caller releases it once it has unlocked mu.
func (c *hostCache) remove(h *cachedHost) {
	last := c.ring[len(c.ring)-1]
	last.slot = h.slot
	c.ring[last.slot] = last
	c.ring = slices.Delete(c.ring, len(c.ring)-1, len(c.ring))
	c.hosts.Delete(h.origin)
}

// sweep evicts the hosts that have been idle for the timeout.
func (c *hostCache) sweep() {
	c.evict(func(h *cachedHost) bool {
		if h.users.Load() != 1 {
			return false // A request is in flight.
		}
		return h.sweeps.Add(1) > idleSweeps
	})
}

// close closes all groups at once, which ends the waits of their calls.
func (c *hostCache) close() {
	c.mu.Lock()
	c.closed = true
	hosts := maps.Clone(c.inUse)
	c.mu.Unlock()
	for h := range hosts {
		_ = h.transport.group.Close()
	}
	c.evict(func(*cachedHost) bool { return true })
}

// evict evicts the hosts for which due returns true, and schedules the next sweep if any are left.
func (c *hostCache) evict(due func(*cachedHost) bool) {
	c.mu.Lock()
	gone := slices.DeleteFunc(slices.Clone(c.ring), func(h *cachedHost) bool { return !due(h) })
	for _, h := range gone {
		c.remove(h)
	}
	switch {
	case c.sweeper == nil:
	case len(c.ring) == 0:
		c.sweeper.Stop()
		c.sweeper = nil
	default:
		c.sweeper.Reset(c.idleTimeout / idleSweeps)
	}
	c.mu.Unlock()
	for _, h := range gone {
		c.release(h)
	}
}

func (c *hostCache) all() []*cachedHost {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.ring)
}
