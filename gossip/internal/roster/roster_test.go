package roster

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestRoster(t *testing.T) {
	r := New("self")
	put := func(name string, port uint16, meta []byte) error {
		n := &memberlist.Node{Name: name, Addr: net.IPv4(10, 0, 0, 1).To4(), Port: port, Meta: meta}
		if err := r.NotifyAlive(n); err != nil {
			return err
		}
		r.NotifyJoin(n)
		return nil
	}
	if err := put("self", 1, Meta{Zone: "z1"}.Encode()); err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{"", strings.Repeat("x", 129), "\xff", "a b", "a\x00b", "a\n"} {
		if put(bad, 2, nil) == nil {
			t.Errorf("took in %q", bad)
		}
	}
	if r.NotifyAlive(&memberlist.Node{Name: "a", Addr: []byte{1, 2, 3}, Port: 1}) == nil || put("a", 0, nil) == nil {
		t.Error("took in an address that is none")
	}
	if n := r.Refused(); n != 8 {
		t.Errorf("%d refused, want 8", n)
	}
	for i := 1; i < MaxLive; i++ {
		if err := put(fmt.Sprintf("m%d", i), uint16(1+i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if put("one-too-many", 9999, nil) == nil || r.Len() != MaxLive {
		t.Error("no limit")
	}
	if err := put("m1", 5000, Meta{Zone: "z2"}.Encode()); err != nil { // a known member may still change
		t.Error(err)
	}
	at := func(port uint16) bool { return r.Has(netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), port)) }
	if at(2) || !at(5000) || !at(3) {
		t.Error("the addresses do not follow")
	}
	r.NotifyLeave(&memberlist.Node{Name: "m2"})
	r.NotifyLeave(&memberlist.Node{Name: "self"})
	r.NotifyLeave(&memberlist.Node{Name: "stranger"})
	if at(3) || r.Len() != MaxLive-1 {
		t.Errorf("%d live after one left", r.Len())
	}
	r.Freeze()
	if all := r.Members(); len(all) != 1 || !all[0].Self || all[0].Zone != "z1" || all[0].Addr != "10.0.0.1:1" {
		t.Errorf("members after Leaving: %+v", all)
	}
	put("m3", 4, nil)
	if r.Len() != 1 {
		t.Error("a member joined after leaving")
	}
}

// TestMissing checks that a member which died without leaving is missing for a while, and that one
// which announced that it was leaving is not.
func TestMissing(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := New("self")
		node := func(name string, port uint16, m Meta) *memberlist.Node {
			return &memberlist.Node{Name: name, Addr: net.IPv4(10, 0, 0, 1).To4(), Port: port, Meta: m.Encode()}
		}
		missing := func(what string, after time.Duration, want int) {
			t.Helper()
			if got := r.Missing(clock.Now() + after); got != want {
				t.Errorf("%s: %d are missing, want %d", what, got, want)
			}
		}
		r.NotifyJoin(node("m1", 1, Meta{}))
		r.NotifyUpdate(node("m1", 1, Meta{Leaving: true}))
		r.NotifyLeave(node("m1", 1, Meta{Leaving: true}))
		r.NotifyLeave(node("unheard of", 9, Meta{}))
		missing("one has left", 0, 0)
		all := []*memberlist.Node{node("m2", 2, Meta{}), node("m3", 3, Meta{}), node("m4", 4, Meta{})}
		for _, n := range all {
			r.NotifyJoin(n)
		}
		time.Sleep(2 * replacesFor)
		for _, n := range all {
			r.NotifyLeave(n)
		}
		missing("three have died", 0, 3)
		r.NotifyJoin(node("m3", 3, Meta{}))
		missing("one came back", 0, 2)
		r.NotifyJoin(node("m4 started anew", 4, Meta{}))
		missing("one was started anew", 0, 1)
		r.NotifyJoin(node("m3 started anew", 3, Meta{})) // before the crash has been noticed
		r.NotifyLeave(node("m3", 3, Meta{}))
		missing("another one was at once", 0, 1)
		missing("later", missingFor, 0)
	})
}

// TestReplaced checks that a new member replaces one that has died, whether it arrives before or
// after the death is noticed. Members that are cut off together are missing all the same.
func TestReplaced(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := New("self")
		node := func(i int, leaving bool) *memberlist.Node {
			return &memberlist.Node{Name: fmt.Sprint("m", i), Addr: net.IPv4(10, 0, 0, byte(i)).To4(), Port: 1, Meta: Meta{Leaving: leaving}.Encode()}
		}
		come := func(all ...int) {
			for _, i := range all {
				r.NotifyJoin(node(i, false))
			}
		}
		die := func(all ...int) {
			for _, i := range all {
				r.NotifyLeave(node(i, false))
			}
		}
		wants := func(what string, want int) {
			t.Helper()
			if got := r.Missing(clock.Now()); got != want {
				t.Errorf("%s: %d are missing, want %d", what, got, want)
			}
		}
		come(1, 2, 3, 4, 5, 6, 20)
		time.Sleep(15 * time.Second)
		die(20)
		wants("one had died before this member came", 0)
		come(7, 8)
		time.Sleep(5 * time.Second)
		die(1, 2)
		wants("two came, and then two were found dead", 0)
		die(3, 4)
		wants("two more died", 2)
		come(9)
		wants("one was replaced", 1)
		come(3)
		wants("the other one came back", 0)

		come(10, 11) // a rollout: the new members arrive before the old ones leave
		for _, i := range []int{5, 6} {
			r.NotifyUpdate(node(i, true))
			r.NotifyLeave(node(i, true))
		}
		die(7, 8, 9)
		wants("cut off right after a rollout", 3)
		come(12)
		time.Sleep(2 * replacesFor)
		wants("a minute later", 2)
		come(13, 14, 15) // one of them is not a replacement
		time.Sleep(2 * replacesFor)
		die(10)
		wants("a newcomer of long ago replaces nobody", 1)
	})
}

// TestDeadOnArrival checks that a member which has just started does not count members that died
// before its start as missing, however many there are. Dead members that it has received packets
// from do count.
func TestDeadOnArrival(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := New("self")
		node := func(i int) *memberlist.Node {
			return &memberlist.Node{Name: fmt.Sprint("m", i), Addr: net.IPv4(10, 0, 0, byte(i)).To4(), Port: 1}
		}
		contacted := map[netip.AddrPort]bool{AddrOf(node(5)): true, AddrOf(node(6)): true, AddrOf(node(7)): true}
		r.SetContactCheck(func(a netip.AddrPort) bool { return contacted[a] })
		for i := range 10 {
			r.NotifyJoin(node(i))
		}
		time.Sleep(replacesFor / 2)
		for i := range 4 {
			r.NotifyLeave(node(i))
		}
		if got := r.Missing(clock.Now()); got != 0 {
			t.Errorf("%d are missing that this member has never heard", got)
		}
		for i := 5; i < 8; i++ {
			r.NotifyLeave(node(i))
		}
		if got := r.Missing(clock.Now()); got != 2 { // this member itself may replace one of them
			t.Errorf("%d are missing of three that this member has heard, want 2", got)
		}
		time.Sleep(replacesFor)
		r.NotifyLeave(node(9))
		if got := r.Missing(clock.Now()); got != 3 {
			t.Errorf("%d are missing after another death much later, want 3", got)
		}
	})
}

func TestSplitIsSuspected(t *testing.T) {
	for _, test := range []struct {
		members, missing int
		want             bool
	}{{1, 0, false}, {1, 1, false}, {1, 2, true}, {2, 1, false}, {6, 2, true}, {7, 2, false}, {60, 40, true}, {75, 25, true}, {76, 25, false}} {
		if got := IsSplit(test.missing, test.members); got != test.want {
			t.Errorf("%d missing beside %d members: %v", test.missing, test.members, got)
		}
	}
}
