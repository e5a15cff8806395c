package gossip

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// TestNotifyMsgNeverBlocks checks that a full queue drops and counts messages, and never blocks the
// network's goroutine.
func TestNotifyMsgNeverBlocks(t *testing.T) {
	d := bench(t)
	msg := verdictsBy(t, "somebody", 1, wire.VerdictRow{Service: "s", Endpoint: "e", Phi: model.PhiFull})
	const over = 1000
	for range inboxSize + over {
		d.c.delegate.NotifyMsg(msg)
	}
	h := d.c.Health()
	if h.Received != inboxSize+over || h.Dropped[dropOverflow] != over {
		t.Errorf("received %d, overflow %d", h.Received, h.Dropped[dropOverflow])
	}
	msg[0] ^= 0xff // memberlist may reuse its buffer
	for len(d.c.delegate.inbox) > 0 {
		d.deliver(<-d.c.delegate.inbox)
	}
	if s := d.node.Stats(); s.Received != inboxSize || s.Malformed != [wire.NumErrorKinds]uint64{} {
		t.Errorf("the node got %+v", s)
	}
}

// TestAgesGrowWhileWaiting checks that every transmission of a cast contains the age that the cast
// has by then, and that a message that has waited in the inbox is delivered with its full age.
func TestAgesGrowWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := verdictsBy(t, "a", 1, wire.VerdictRow{Service: "s", Endpoint: "e"})
		wire.SetAge(data, time.Second)
		c := newCast("k", data, clock.Now())
		wire.SetAge(data, time.Hour) // newCast must have made a copy
		age := func(b []byte) time.Duration {
			a, ok := wire.Age(b)
			if !ok {
				t.Fatal("no age")
			}
			return a
		}
		if a := age(c.Message()); a != time.Second {
			t.Errorf("age %v at once", a)
		}
		first := c.Message()
		time.Sleep(250 * time.Millisecond)
		if a := age(c.Message()); a != 1250*time.Millisecond {
			t.Errorf("age %v after 250 ms", a)
		}
		if a := age(first); a != time.Second {
			t.Error("transmissions share a buffer")
		}

		m := &inbound{data: bytes.Clone(first), at: clock.Now()}
		time.Sleep(time.Second)
		d := &driver{c: &cluster{roster: roster.New("self")}, known: known{node: member.New("self", 1)}}
		d.deliver(m)
		if a := age(m.data); a != 2*time.Second {
			t.Errorf("delivered with age %v", a)
		}
	})
}

func TestCastsReplaceEachOther(t *testing.T) {
	q := memberlist.TransmitLimitedQueue{RetransmitMult: castMult, NumNodes: func() int { return 5 }}
	row := wire.VerdictRow{Service: "s", Endpoint: "e"}
	old, newer := verdictsBy(t, "a", 1, row), verdictsBy(t, "a", 2, row)
	q.QueueBroadcast(newCast("a/s/e", old, clock.Now()))
	q.QueueBroadcast(newCast("a/s/f", old, clock.Now()))
	q.QueueBroadcast(newCast("a/s/e", newer, clock.Now()))
	if q.NumQueued() != 2 {
		t.Errorf("%d queued, want 2", q.NumQueued())
	}
	sent := 0
	for range 100 {
		for _, b := range q.GetBroadcasts(3, udpBuffer) {
			m, err := wire.Decode(b)
			if err != nil {
				t.Fatal(err)
			}
			if m.Verdicts.Origin.Seq == 2 {
				sent++
			}
		}
	}
	if sent != castMult || q.NumQueued() != 0 {
		t.Errorf("sent %d times, %d left; want %d and none", sent, q.NumQueued(), castMult)
	}
}

// TestOrdersAndVerdictsTakeTurns checks that neither orders nor verdicts block the others when each
// could fill all packets, and that no packet gets more than it has room for.
func TestOrdersAndVerdictsTakeTurns(t *testing.T) {
	verdicts := &memberlist.TransmitLimitedQueue{RetransmitMult: 99, NumNodes: func() int { return 99 }}
	d := &delegate{orders: newOrders(Config{Cluster: "test"}, verdicts)}
	for i := range 50 {
		d.orders.news.QueueBroadcast(newCast(fmt.Sprint(i), wire.AppendOverride(nil, make([]byte, override.MaxSigned)), clock.Now()))
		verdicts.QueueBroadcast(newCast(fmt.Sprint(i), append([]byte{byte(wire.KindVerdicts), wire.Version}, make([]byte, 900)...), clock.Now()))
	}
	const overhead, limit = 3, udpBuffer - castOverhead
	for i := range 10 {
		orders, used := 0, 0
		casts := d.GetBroadcasts(overhead, limit)
		for _, b := range casts {
			if used += overhead + len(b); wire.Kind(b[0]) == wire.KindOverride {
				orders++
			}
		}
		if len(casts) != 1 || orders != 1-i%2 || used > limit {
			t.Errorf("packet %d has %d casts, of which %d orders, and %d bytes", i, len(casts), orders, used)
		}
	}
	verdicts.Reset()
	for range 2 {
		if len(d.GetBroadcasts(overhead, limit)) != 1 {
			t.Error("without verdicts not every packet has an order")
		}
	}
}

// TestLargestCastFits checks that the largest cast fits into a packet, even with a key and the
// longest name of a cluster. Otherwise it would wait in memberlist's queue for ever.
func TestLargestCastFits(t *testing.T) {
	name := func(n int) string { return strings.Repeat("x", n) }
	big := verdictsBy(t, name(wire.MaxMember), 1<<63, wire.VerdictRow{
		Service: name(coord.MaxName), Endpoint: name(coord.MaxName), Mode: coord.RetryNone, State: wire.Throttled,
		L0: wire.MaxSpan, SlowFrom: wire.MaxSpan, Latency: wire.MaxSpan, Window: wire.MaxSpan,
		Demand: wire.MaxCount, Reporters: wire.MaxCount, Failures: wire.MaxCount, Outcomes: wire.MaxCount,
	})
	c, _, err := start(t.Context(), Config{Cluster: name(MaxClusterName), Bind: "127.0.0.1:0"}.private())
	if err != nil {
		t.Fatal(err)
	}
	defer c.shutdown()
	if len(big) > c.maxCast {
		t.Errorf("the largest cast has %d bytes, %d fit", len(big), c.maxCast)
	}
}
