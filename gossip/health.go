package gossip

import (
	"github.com/murmuration-go/murmuration/internal/node"
	"github.com/murmuration-go/murmuration/internal/wire"
)

// Reasons for Health.Dropped, in addition to those of node.Drop.
const (
	dropOverflow  = "overflow"           // a message: the queue of incoming messages was full
	dropOversized = "oversized"          // a message: it was longer than any valid one
	dropMembers   = "member-refused"     // a member: its name or address was bad, or there were too many members
	dropServices  = "too-many-services"  // a service: this process uses too many
	dropEndpoints = "too-many-endpoints" // an endpoint: its service has too many in use
	dropCasts     = "cast-overflow"      // a broadcast: it was too long, or the queue of outgoing ones was full
)

func (c *cluster) setHealth(h Health, s node.Stats, pruned uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health, c.stats, c.pruned = h, s, pruned
}

func (c *cluster) Health() Health {
	c.mu.Lock()
	h, stats, pruned, r, closed := c.health, c.stats, c.pruned, c.lastRound, c.closed
	c.mu.Unlock()
	h.Key, h.Shadow = c.keys.Current(), c.shadowOf()
	h.Seeds = append([]Seed(nil), r.seeds...)
	if r.err != nil {
		h.SeedError = r.err.Error()
	}
	h.Repeated = stats.Repeated
	h.Malformed = make(map[string]uint64, wire.NumErrorKinds)
	for k, n := range stats.Malformed {
		h.Malformed[wire.ErrorKind(k).String()] = n
	}
	h.Dropped = make(map[string]uint64, int(node.NumDrops)+6)
	for d, n := range stats.Dropped {
		h.Dropped[node.Drop(d).String()] = n
	}
	c.orders.fill(&h)
	d, t := c.delegate, c.transport.Traffic()
	h.Dropped[dropOverflow] = d.overflow.Load()
	h.Dropped[dropOversized] = d.oversized.Load()
	h.Dropped[dropMembers] = c.roster.Refused()
	h.Dropped[dropServices] = c.refused.Load()
	h.Dropped[dropEndpoints] = c.refusedEndpoints.Load()
	h.Dropped[dropCasts] = pruned
	h.Received = d.received.Load()
	h.PacketsIn, h.PacketsOut = t.PacketsIn, t.PacketsOut
	h.BytesIn, h.BytesOut = t.BytesIn, t.BytesOut
	h.ClockBehind = c.clocks.Behind()
	h.DecryptFailures, h.LabelMismatches = c.decryptFailures(), c.labelMismatches()
	if closed {
		h.Mode, h.Reason, h.Members, h.Coverage = ModeAlone, "this member is closed; working with local rules", 1, 0
	}
	return h
}
