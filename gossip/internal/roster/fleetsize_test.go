package roster

import (
	"fmt"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
)

func numberedNode(i int, m Meta) *memberlist.Node {
	return &memberlist.Node{Name: fmt.Sprintf("pod-%d-0123456789abcdef", i), Addr: net.IPv4(10, 0, byte(i>>8), byte(i)).To4(), Port: 7960, Meta: m.Encode()}
}

// inRollout returns a roster in which two versions of a program with different services alternate.
func inRollout(members int) *Roster {
	r := New("self")
	for i := range members {
		r.NotifyJoin(numberedNode(i, Meta{Program: "shop", Uses: UsesOf([]string{"service a", "service b", fmt.Sprint("service ", i%2)})}))
	}
	return r
}

// TestAllocationsDoNotGrow checks the readers that would otherwise allocate for each member.
func TestAllocationsDoNotGrow(t *testing.T) {
	small, large := inRollout(30), inRollout(1000)
	for name, read := range map[string]func(*Roster){
		"At":                func(r *Roster) { r.At("10.0.0.7:80") },
		"UnrelatedPrograms": func(r *Roster) { UnrelatedPrograms(r.Members(), "batch", UsesOf([]string{"service c"})) },
	} {
		few := testing.AllocsPerRun(10, func() { read(small) })
		many := testing.AllocsPerRun(10, func() { read(large) })
		if many > few {
			t.Errorf("%s allocates %v times among 30 members, and %v times among 1,000", name, few, many)
		}
	}
}

// TestReadersFollowChanges checks that nothing is read from an outdated index, and that a snapshot
// stays as it was.
func TestReadersFollowChanges(t *testing.T) {
	r := inRollout(3)
	before, version := r.Snapshot()
	r.At("10.0.0.1:80")

	r.NotifyUpdate(numberedNode(1, Meta{Program: "shop", Zone: "z"}))
	after, same := r.Snapshot()
	if m, _ := r.At("10.0.0.1:80"); m.Zone != "z" || after[1].Zone != "z" || before[1].Zone != "" || same != version {
		t.Errorf("after an update: %+v at the address, snapshots %+v and %+v, versions %d and %d", m, before, after, version, same)
	}

	r.NotifyLeave(numberedNode(1, Meta{}))
	r.NotifyJoin(numberedNode(5, Meta{}))
	_, gone := r.At("10.0.0.1:80")
	_, added := r.At("10.0.0.5:80")
	after, next := r.Snapshot()
	if gone != "" || added != "pod-5" || len(after) != 3 || next == version {
		t.Errorf("after a replacement: hosts %q and %q, snapshot %+v, versions %d and %d", gone, added, after, version, next)
	}
}

// BenchmarkFleetAt measures the lookup of an endpoint's pod. It should not grow with the fleet.
func BenchmarkFleetAt(b *testing.B) {
	for _, members := range []int{30, 300, 1000, MaxLive} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			r := inRollout(members)
			for b.Loop() {
				r.At("10.0.0.7:80")
			}
		})
	}
}
