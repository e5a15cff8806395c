package sim

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Network describes the conditions of the network between members.
type Network struct {
	Loss      float64       // share of the messages that are lost
	Duplicate float64       // share that is delivered twice
	Reorder   float64       // share that is delayed by up to Late more
	Late      time.Duration // default 1 s
	Latency   time.Duration // mean of the random part of the one-way latency, added to 200 us; default 500 us
	Garble    float64       // share in which some bits are flipped
}

// Messages counts what members sent each other.
type Messages struct {
	Sends, SendBytes    uint64 // direct messages (reports and their replies), and their bytes
	Broadcasts          uint64 // verdicts that were broadcast by gossip
	Packets, GossipSent uint64 // packets of gossip, and their bytes
	Lost                uint64 // messages that the network or a partition lost
	Delivered           uint64
	Largest             int    // bytes of the largest message
	Pruned              uint64 // broadcasts dropped from a full queue
}

// Blocked reports whether messages from one member to another are lost. A nil Blocked blocks none.
type Blocked func(from, to *Member) bool

// transmit sends a message over the network.
func (w *World) transmit(from, to *Member, data []byte) {
	w.messages.Largest = max(w.messages.Largest, len(data))
	n := &w.net
	r := w.netRand
	if w.membership.blocked(from, to) || n.Loss > 0 && r.Float64() < n.Loss {
		w.messages.Lost++
		return
	}
	if n.Garble > 0 && r.Float64() < n.Garble {
		data = garbled(w, data)
	}
	w.after(w.latency(), &delivery{to, data})
	if n.Duplicate > 0 && r.Float64() < n.Duplicate {
		w.after(w.latency(), &delivery{to, data})
	}
}

func (w *World) latency() time.Duration {
	n := &w.net
	mean := n.Latency
	mean = cmp.Or(mean, 500*time.Microsecond)
	d := 200*time.Microsecond + time.Duration(w.netRand.ExpFloat64()*float64(mean))
	if n.Reorder > 0 && w.netRand.Float64() < n.Reorder {
		late := n.Late
		late = cmp.Or(late, time.Second)
		d += time.Duration(w.netRand.Float64() * float64(late))
	}
	return d
}

// delivery is the arrival of a message.
type delivery struct {
	to   *Member
	data []byte
}

func (d *delivery) fire(w *World) {
	w.messages.Delivered++
	d.to.deliver(w, d.data)
}

// The settings of memberlist's gossip that package gossip uses.
const (
	gossipInterval    = 100 * time.Millisecond
	gossipNodes       = 4
	retransmitMult    = 3
	gossipPacketBytes = 1400 - 36 - 5 // bytes of a packet, without the overhead and a short label
	broadcastOverhead = 3
	maxBroadcasts     = 4096
)

// broadcastQueue holds the messages that a member spreads by gossip. It works like memberlist's
// queue: messages that have been sent least often go first, then larger ones, then newer ones. A
// newer message replaces an older one with the same key.
type broadcastQueue struct {
	queued []*broadcast
	due    bool
}

type broadcast struct {
	key  string
	data []byte
	age  time.Duration // age of the message when it was queued
	at   time.Duration // local time at which it was queued
	n    uint64        // grows with every queued message
	sent int           // how often it has been sent
}

func (c *broadcastQueue) queue(w *World, m *Member, key string, data []byte) {
	w.sequence++
	it := &broadcast{key: key, data: data, at: m.local(w.now), n: w.sequence}
	it.age, _ = wire.Age(data)
	c.queued = append(slices.DeleteFunc(c.queued, func(q *broadcast) bool { return q.key == key }), it)
	if len(c.queued) > maxBroadcasts {
		w.messages.Pruned++
		c.queued = c.queued[1:]
	}
	if c.due {
		return
	}
	c.due = true
	// All members gossip at the same interval, but not at the same time.
	phase := time.Duration(uint64(m.Index)*0x9e3779b97f4a7c15%uint64(gossipInterval/time.Microsecond)) * time.Microsecond
	w.After(gossipInterval-(w.now+phase)%gossipInterval, func() { c.gossip(w, m) })
}

// gossip sends one packet of messages to each of some random members.
func (c *broadcastQueue) gossip(w *World, m *Member) {
	c.due = false
	if !m.alive {
		c.queued = nil
		return
	}
	if m.paused(w) {
		c.due = true
		w.After(m.resumes-w.now, func() { c.gossip(w, m) })
		return
	}
	limit := retransmitMult * int(math.Ceil(math.Log10(float64(m.clusterSize+1))))
	for _, to := range w.membership.randomPeers(w, m, gossipNodes) {
		c.packet(w, m, to, limit)
	}
	if len(c.queued) > 0 {
		c.due = true
		w.After(gossipInterval, func() { c.gossip(w, m) })
	}
}

// packet fills and sends one packet.
func (c *broadcastQueue) packet(w *World, m, to *Member, limit int) {
	remaining := gossipPacketBytes
	var fill []*broadcast
	for remaining > 0 {
		var best *broadcast
		for _, q := range c.queued {
			if q.sent < limit && len(q.data)+broadcastOverhead <= remaining && !slices.Contains(fill, q) && (best == nil || q.before(best)) {
				best = q
			}
		}
		if best == nil {
			break
		}
		fill = append(fill, best)
		remaining -= len(best.data) + broadcastOverhead
	}
	if len(fill) == 0 {
		return
	}
	w.messages.Packets++
	w.messages.GossipSent += uint64(gossipPacketBytes - remaining)
	lost := w.membership.blocked(m, to) || w.netRand.Float64() < w.net.Loss
	late := w.latency()
	for _, q := range fill {
		q.sent++
		if lost {
			w.messages.Lost++
			continue
		}
		data := bytes.Clone(q.data)
		wire.SetAge(data, q.age+m.local(w.now)-q.at)
		w.after(late, &delivery{to, data})
	}
	c.queued = slices.DeleteFunc(c.queued, func(q *broadcast) bool { return q.sent >= limit })
}

func (q *broadcast) before(p *broadcast) bool {
	if q.sent != p.sent {
		return q.sent < p.sent
	}
	if len(q.data) != len(p.data) {
		return len(q.data) > len(p.data)
	}
	return q.n > p.n
}
