package gossip

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

const (
	// inboxSize is how many messages can wait for the driver.
	inboxSize = 4096

	// maxQueued is how many casts can wait to be gossiped.
	maxQueued = 4096
)

// delegate handles memberlist's callbacks about messages. They never block.
type delegate struct {
	keys      *keychain.Keychain
	inbox     chan *inbound // of pointers to save memory, because it is nearly always empty
	orders    *orders
	incidents *incidents
	handover  func(state []byte) []byte // Cluster.appendHandover
	packets   atomic.Uint64             // packets that had room for broadcasts

	received, oversized, overflow atomic.Uint64

	mu   sync.Mutex
	meta roster.Meta // without Keys, which the keychain has
}

// inbound is a message and the time at which it arrived, or only a channel to be closed when its turn
// comes.
type inbound struct {
	data []byte
	at   time.Duration
	done chan<- struct{}
}

func (d *delegate) NodeMeta(int) []byte {
	d.mu.Lock()
	m := d.meta
	d.mu.Unlock()
	m.Keys = strings.Join(d.keys.Fingerprints(), "")
	return m.Encode()
}

// describe changes what this member says about itself, and reports whether that is news. See tellAboutSelf.
func (d *delegate) describe(change func(*roster.Meta)) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	was := d.meta
	change(&d.meta)
	return d.meta != was
}

// LocalState returns what this member hands over to another one. join says that one of them joins the
// other.
func (d *delegate) LocalState(join bool) []byte {
	b := d.orders.state()
	if join {
		b = d.handover(b)
	}
	return b
}

// MergeRemoteState takes in another member's state.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.takeHandover(d.orders.merge(time.Now(), b)) }

// GetBroadcasts fills the room that is left in a packet. Packets take turns: one takes operators'
// orders first and then verdicts, the next one verdicts first. So neither can block the other,
// however many there are.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	first, second := &d.orders.news, d.orders.casts
	if d.packets.Add(1)%2 == 0 {
		first, second = second, first
	}
	casts := first.GetBroadcasts(overhead, limit)
	for _, b := range casts {
		limit -= overhead + len(b)
	}
	return append(casts, second.GetBroadcasts(overhead, limit)...)
}

// NotifyMsg passes a copy of a message to the driver. If the message is too long or the inbox is
// full, it drops the message and counts it.
func (d *delegate) NotifyMsg(b []byte) {
	d.received.Add(1)
	if len(b) > wire.MaxMessage {
		d.oversized.Add(1)
		return
	}
	select {
	case d.inbox <- &inbound{data: bytes.Clone(b), at: clock.Now()}:
	default:
		d.overflow.Add(1)
	}
}
