package gossip

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestNotifyMsgNeverBlocks checks that a full queue drops and counts messages, and never blocks the
// network's goroutine.
func TestNotifyMsgNeverBlocks(t *testing.T) {
	d := bench(t)
	msg := verdictsBy(t, "somebody", 1, wire.VerdictRow{Service: "s", Endpoint: "e", AdmitRatio: model.AdmitAll})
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

// TestAgesGrowWhileWaiting checks that every transmission of a broadcast carries its current age,
// and that the time in the inbox is added to a message's age.
func TestAgesGrowWhileWaiting(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		data := verdictsBy(t, "a", 1, wire.VerdictRow{Service: "s", Endpoint: "e"})
		wire.SetAge(data, time.Second)
		c := newBroadcast("k", data, clock.Now())
		wire.SetAge(data, time.Hour) // newBroadcast must have made a copy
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
		d := &driver{c: &cluster{roster: roster.New("self")}, driverState: driverState{node: member.New("self", 1)}}
		d.deliver(m)
		if a := age(m.data); a != 2*time.Second {
			t.Errorf("delivered with age %v", a)
		}
	})
}

func TestBroadcastsReplaceEachOther(t *testing.T) {
	q := memberlist.TransmitLimitedQueue{RetransmitMult: verdictRetransmitMult, NumNodes: func() int { return 5 }}
	row := wire.VerdictRow{Service: "s", Endpoint: "e"}
	old, newer := verdictsBy(t, "a", 1, row), verdictsBy(t, "a", 2, row)
	q.QueueBroadcast(newBroadcast("a/s/e", old, clock.Now()))
	q.QueueBroadcast(newBroadcast("a/s/f", old, clock.Now()))
	q.QueueBroadcast(newBroadcast("a/s/e", newer, clock.Now()))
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
	if sent != verdictRetransmitMult || q.NumQueued() != 0 {
		t.Errorf("sent %d times, %d left; want %d and none", sent, q.NumQueued(), verdictRetransmitMult)
	}
}

// TestOverridesAndVerdictsAlternate checks that neither overrides nor verdicts starve the other
// when each could fill all packets, and that no packet exceeds its size limit.
func TestOverridesAndVerdictsAlternate(t *testing.T) {
	verdicts := &memberlist.TransmitLimitedQueue{RetransmitMult: 99, NumNodes: func() int { return 99 }}
	d := &delegate{overrides: newOverrideSet(Config{Cluster: "test"}, verdicts)}
	for i := range 50 {
		d.overrides.queue.QueueBroadcast(newBroadcast(fmt.Sprint(i), wire.AppendOverride(nil, make([]byte, override.MaxSigned)), clock.Now()))
		verdicts.QueueBroadcast(newBroadcast(fmt.Sprint(i), append([]byte{byte(wire.KindVerdicts), wire.Version}, make([]byte, 900)...), clock.Now()))
	}
	const overhead, limit = 3, udpBuffer - broadcastOverhead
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

// TestLargestBroadcastFits checks that the largest broadcast fits into a packet, even with a key
// and the longest cluster name. Otherwise it would stay in memberlist's queue forever.
func TestLargestBroadcastFits(t *testing.T) {
	name := func(n int) string { return strings.Repeat("x", n) }
	big := verdictsBy(t, name(wire.MaxMember), 1<<63, wire.VerdictRow{
		Service: name(coord.MaxName), Endpoint: name(coord.MaxName), Mode: inspect.RetryNone, State: wire.Throttled,
		Baseline: wire.MaxSpan, SlowFrom: wire.MaxSpan, Latency: wire.MaxSpan, Window: wire.MaxSpan,
		Demand: wire.MaxCount, Reporters: wire.MaxCount, Failures: wire.MaxCount, Outcomes: wire.MaxCount,
	})
	c, _, err := start(t.Context(), Config{Cluster: name(maxClusterName), Bind: "127.0.0.1:0"}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	defer c.shutdown()
	if len(big) > c.maxBroadcast {
		t.Errorf("the largest cast has %d bytes, %d fit", len(big), c.maxBroadcast)
	}
}
