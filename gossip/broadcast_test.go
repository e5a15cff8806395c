package gossip

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/memberlist"
)

// TestBroadcastIDsAreUnique checks that messages of the same length are all retransmitted in full,
// even if the queue held only a message that was being sent.
func TestBroadcastIDsAreUnique(t *testing.T) {
	q := memberlist.TransmitLimitedQueue{RetransmitMult: 3, NumNodes: func() int { return 5 }}
	q.QueueBroadcast(queueAnchor{})
	sent := map[string]int{}
	send := func(room int) {
		for _, b := range q.GetBroadcasts(2, room) {
			sent[string(b)]++
		}
	}
	const messages = 10
	for i := range messages {
		q.QueueBroadcast(newBroadcast(fmt.Sprint("key ", i), bytes.Repeat([]byte{'a' + byte(i)}, 100), 0))
		send(110) // space for one message
	}
	for range 3 * messages {
		send(1000)
	}
	for i := range messages {
		if n := sent[string(bytes.Repeat([]byte{'a' + byte(i)}, 100))]; n != 3 {
			t.Errorf("message %d was sent %d times", i, n)
		}
	}
}
