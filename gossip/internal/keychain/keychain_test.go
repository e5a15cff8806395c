package keychain

import (
	"bytes"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func newTest(keys ...[]byte) (*Keychain, *roster.Roster) {
	r := roster.New("self")
	r.NotifyJoin(&memberlist.Node{Name: "self", Addr: net.IP{10, 0, 0, 9}, Port: 1})
	return New("test", keys, r, slog.New(slog.DiscardHandler)), r
}

// TestOneKeyKeepsNothing checks that a member with a single key does not watch packets, because it
// has nothing to choose.
func TestOneKeyKeepsNothing(t *testing.T) {
	key := bytes.Repeat([]byte("k"), 32)
	for _, keys := range [][][]byte{nil, {key}, {key, key}} {
		k, _ := newTest(keys...)
		if !k.Try(0) || k.Try(1) {
			t.Errorf("%d keys: there is something to choose", len(keys))
		}
	}
}

// TestReplacedKeyIsDropped checks when a key that was left out is dropped: not while a member needs
// it, some seconds after all hold the new one, and in any case after ten minutes.
func TestReplacedKeyIsDropped(t *testing.T) {
	before, after := bytes.Repeat([]byte("o"), 32), bytes.Repeat([]byte("n"), 32)
	k, r := newTest(before)
	peer := &memberlist.Node{Name: "a", Addr: net.IP{10, 0, 0, 1}, Port: 1, Meta: metaWith(before)}
	r.NotifyJoin(peer)
	now := clock.Now()
	if !k.Set(now, [][]byte{after}) || k.Set(now, [][]byte{after}) {
		t.Fatal("only the first time are the keys other ones")
	}
	if k.Choose(now+dropDeadline-1) || len(k.Ring().GetKeys()) != 2 || !bytes.Equal(k.Ring().GetPrimaryKey(), before) {
		t.Error("the other member cannot read the key in use")
	}
	peer.Meta = metaWith(after, before)
	r.NotifyUpdate(peer)
	for now += time.Minute; !bytes.Equal(k.Ring().GetPrimaryKey(), after); now += time.Second {
		k.Choose(now)
	}
	if k.Choose(now) || !k.Choose(now+dropSettled) || len(k.Ring().GetKeys()) != 1 {
		t.Errorf("%d keys after all have turned to the new one", len(k.Ring().GetKeys()))
	}

	k, r = newTest(before)
	r.NotifyJoin(&memberlist.Node{Name: "a", Addr: net.IP{10, 0, 0, 1}, Port: 1, Meta: metaWith(before)})
	k.Set(now, [][]byte{after})
	if !k.Choose(now+dropDeadline) || !bytes.Equal(k.Ring().GetPrimaryKey(), after) || len(k.Ring().GetKeys()) != 1 {
		t.Error("the old key is still held after ten minutes")
	}
}

// TestSetKeepsRing checks, whatever keys are set one after the other, that memberlist's ring has the
// wanted ones and the one in use, and that the roster counts by the same list.
func TestSetKeepsRing(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		lists := rapid.SliceOfN(rapid.SliceOfN(rapid.ByteRange(0, 60), 1, 40), 1, 5).Draw(t, "lists")
		keysOf := func(list []byte) (keys [][]byte) {
			for _, b := range list {
				keys = append(keys, bytes.Repeat([]byte{b}, 16))
			}
			return keys
		}
		k, _ := newTest(keysOf(lists[0])...)
		now := clock.Now()
		for _, list := range lists[1:] {
			now += time.Duration(rapid.IntRange(0, 700).Draw(t, "seconds")) * time.Second
			k.Set(now, keysOf(list))
			k.Choose(now)
			used := k.Ring().GetPrimaryKey()
			if !bytes.Equal(used, k.keys[k.inUse].bytes) {
				t.Fatalf("the ring encrypts with %v, and the keychain has chosen %v", used[0], k.keys[k.inUse].bytes[0])
			}
			for _, want := range append(keysOf(list), used) {
				if !slices.ContainsFunc(k.Ring().GetKeys(), func(b []byte) bool { return bytes.Equal(b, want) }) {
					t.Fatalf("key %d is not on the ring", want[0])
				}
			}
			if len(k.keys) > roster.MaxKeys || k.wanted > len(k.keys) {
				t.Fatalf("%d keys, %d of them wanted", len(k.keys), k.wanted)
			}
		}
	})
}

// TestOnlyDocumentedKeysAreAccepted checks any sequence of Set calls against the documentation of
// SetKeys: the given keys are accepted, and a removed one for at most ten minutes. It is dropped
// sooner once the other member holds a new key. memberlist admits whoever has a key on its ring.
func TestOnlyDocumentedKeysAreAccepted(t *testing.T) {
	const step = 5 * time.Second
	property.Check(t, func(t *rapid.T) {
		most := rapid.SampledFrom([]int{3, 6, roster.MaxKeys + 3}).Draw(t, "most keys")
		draw := func() (keys [][]byte) {
			size := most - rapid.IntRange(0, min(most-1, 5)).Draw(t, "fewer")
			for _, b := range rapid.SliceOfN(rapid.ByteRange(0, byte(5*most)), size, size).Draw(t, "keys") {
				keys = append(keys, bytes.Repeat([]byte{b}, 16))
			}
			return keys
		}
		given := draw()
		k, r := newTest(given...)
		peer := &memberlist.Node{Name: "a", Addr: net.IP{10, 0, 0, 1}, Port: 1, Meta: metaWith(given[0])}
		r.NotifyJoin(peer)
		now := clock.Now()
		lastGiven := map[byte]time.Duration{}
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			for _, key := range given {
				lastGiven[key[0]] = now
			}
			if rapid.Bool().Draw(t, "only the last key goes") && len(given) > 1 {
				given = given[:len(given)-1]
			} else {
				given = draw()
			}
			limit := dropDeadline
			if rapid.Bool().Draw(t, "the peer follows") {
				peer.Meta = metaWith(given[0])
				r.NotifyUpdate(peer)
				limit = time.Minute
			}
			changed := now
			for range rapid.IntRange(1, 150).Draw(t, "steps") {
				k.Set(now, given) // A program may repeat this every few seconds.
				k.Choose(now)
				accepted := k.Ring().GetKeys()
				for _, key := range given {
					if !contains(accepted, key) {
						t.Fatalf("the given key %d is not accepted", key[0])
					}
				}
				for _, key := range accepted {
					age := now - lastGiven[key[0]]
					if !contains(given, key) && (age >= dropDeadline || now-changed >= limit) {
						t.Fatalf("key %d is accepted %v after its removal", key[0], age)
					}
				}
				now += step
			}
		}
	})
}

func metaWith(keys ...[]byte) []byte {
	var all string
	for _, key := range keys {
		all += roster.Fingerprint(key)
	}
	return roster.Meta{Keys: all}.Encode()
}
