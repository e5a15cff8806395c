package scenario

import (
	"os"
	"strconv"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// members returns the number in the environment variable MEMBERS, or one that is enough for a quick
// test.
func members(t *testing.T, otherwise int) int {
	s := os.Getenv("MEMBERS")
	if s == "" {
		return otherwise
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 3 {
		t.Fatalf("MEMBERS is %q; it must be a number from 3", s)
	}
	return n
}

// TestManyStalls checks that while 50 services stall at the same time, the verdicts about all of
// them stay fresh at all members, and that gossip stays below the limit of memberlist. MEMBERS sets
// the number of members; 1,000 take some minutes.
func TestManyStalls(t *testing.T) {
	testenv.SlowOnly(t, "takes a minute")
	members := members(t, 60)
	t.Parallel()
	for _, each := range []float64{.1, .5} { // calls a second that each member makes to each service
		s := Many{N: members, Services: 50, Seed: 1, Each: each}
		r := s.Run()
		t.Logf("%d members, %g calls a second each: fresh %.4f, %.4f in the worst second; advice %v old at the 99th percentile; gossip %.0f of %d bytes a second and member in the busiest second, %.0f messages and %.0f bytes direct",
			members, each, r.Fresh, r.Least, r.Age99, r.GossipBps, GossipCap, r.Packets, r.DirectBps)
		if r.Fresh < .99 || r.Least < .98 || r.Restricted < .98 || r.GossipBps > GossipCap || r.Pruned > 0 {
			t.Errorf("out of bounds: %+v", r)
		}
	}
}
