package gossip

import (
	"bytes"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// cast is a message on its way to all members: a verdict or an operator's order. It may wait in a
// queue, so each transmission contains the age that the message has by then.
type cast struct {
	key  string
	data []byte
	age  time.Duration // its age when it was queued
	at   time.Duration // when it was queued
}

func newCast(key string, data []byte, now time.Duration) *cast {
	c := &cast{key: key, data: bytes.Clone(data), at: now}
	c.age, _ = wire.Age(data)
	return c
}

func (c *cast) Name() string { return c.key }
func (c *cast) Finished()    {}

func (c *cast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(memberlist.NamedBroadcast)
	return ok && o.Name() == c.key
}

// Message returns a copy, because several transmissions may be in progress at once.
func (c *cast) Message() []byte {
	b := bytes.Clone(c.data)
	wire.SetAge(b, c.age+clock.Now()-c.at)
	return b
}

// anchor stays in a queue for ever, since nothing has room for it. When a queue is empty memberlist numbers its messages from 1
// again, also while it is just sending the last one. Two messages with the same number and length then took each other's place,
// and one of them, such as the revocation of an order, reached nobody before members exchanged their full state.
type anchor struct{}

var noRoom = make([]byte, 1<<17)

func (anchor) Invalidates(memberlist.Broadcast) bool { return false }
func (anchor) Message() []byte                       { return noRoom }
func (anchor) Finished()                             {}
func (anchor) UniqueBroadcast()                      {}
