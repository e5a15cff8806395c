package gossip

import (
	"bytes"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// broadcast is a message for all members: a verdict or an override. It may wait in a queue, so each
// transmission carries the message's age at that moment.
type broadcast struct {
	key  string
	data []byte
	age  time.Duration // its age when it was queued
	at   time.Duration // when it was queued
}

func newBroadcast(key string, data []byte, now time.Duration) *broadcast {
	c := &broadcast{key: key, data: bytes.Clone(data), at: now}
	c.age, _ = wire.Age(data)
	return c
}

func (c *broadcast) Name() string { return c.key }
func (c *broadcast) Finished()    {}

func (c *broadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(memberlist.NamedBroadcast)
	return ok && o.Name() == c.key
}

// Message returns a copy, because several transmissions may be in progress at once.
func (c *broadcast) Message() []byte {
	b := bytes.Clone(c.data)
	wire.SetAge(b, c.age+clock.Now()-c.at)
	return b
}

// queueAnchor keeps a broadcast queue from becoming empty: it is too large for any packet, so it is
// never sent. memberlist restarts its message IDs at 1 when a queue is empty, even while the last
// message is being transmitted. Two messages with the same ID and length would then replace each
// other, and one of them, perhaps a revocation, would be lost until the next push/pull.
type queueAnchor struct{}

var oversizedMessage = make([]byte, 1<<17)

func (queueAnchor) Invalidates(memberlist.Broadcast) bool { return false }
func (queueAnchor) Message() []byte                       { return oversizedMessage }
func (queueAnchor) Finished()                             {}
func (queueAnchor) UniqueBroadcast()                      {}
