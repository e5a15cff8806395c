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

	// maxQueued is how many broadcasts can wait to be gossiped.
	maxQueued = 4096
)

// delegate implements memberlist.Delegate. Its callbacks never block.
type delegate struct {
	keys      *keychain.Keychain
	inbox     chan *inbound // holds pointers to save memory, as it is nearly always empty
	overrides *overrideSet
	incidents *incidents
	handover  func(state []byte) []byte // cluster.appendHandover
	packets   atomic.Uint64             // calls of GetBroadcasts

	received, oversized, overflow atomic.Uint64

	mu   sync.Mutex
	meta roster.Meta // without Keys, which the keychain has
}

// inbound is a received message with its arrival time. If done is set, it is instead a barrier: the
// driver closes done after handling all earlier messages.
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

// updateMeta changes this member's metadata, and reports whether it differs from before. If so, the
// caller calls metadataChanged.
func (d *delegate) updateMeta(change func(*roster.Meta)) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	was := d.meta
	change(&d.meta)
	return d.meta != was
}

// LocalState returns the state to send in a push/pull. join is true if one side is joining the
// other.
func (d *delegate) LocalState(join bool) []byte {
	b := d.overrides.state()
	if join {
		b = d.handover(b)
	}
	return b
}

// MergeRemoteState merges the state that another member sent in a push/pull.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	d.mergeHandover(d.overrides.merge(time.Now(), b))
}

// GetBroadcasts fills the remaining space in a packet. Overrides and verdicts get priority in
// alternate packets, so neither can starve the other.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	first, second := &d.overrides.queue, d.overrides.verdictQueue
	if d.packets.Add(1)%2 == 0 {
		first, second = second, first
	}
	messages := first.GetBroadcasts(overhead, limit)
	for _, b := range messages {
		limit -= overhead + len(b)
	}
	return append(messages, second.GetBroadcasts(overhead, limit)...)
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
