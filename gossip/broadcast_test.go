package gossip

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/memberlist"
)

// TestNoCastTakesAnothersPlace checks that messages of the same length are all sent as often as they should be, though the
// queue has been empty but for one that was just being sent.
func TestNoCastTakesAnothersPlace(t *testing.T) {
	q := memberlist.TransmitLimitedQueue{RetransmitMult: 3, NumNodes: func() int { return 5 }}
	q.QueueBroadcast(anchor{})
	sent := map[string]int{}
	send := func(room int) {
		for _, b := range q.GetBroadcasts(2, room) {
			sent[string(b)]++
		}
	}
	const messages = 10
	for i := range messages {
		q.QueueBroadcast(newCast(fmt.Sprint("key ", i), bytes.Repeat([]byte{'a' + byte(i)}, 100), 0))
		send(110) // room for one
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
