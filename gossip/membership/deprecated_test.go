package membership_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// The tests of package gossip cover the methods for quotas and subsets.
func TestDeprecatedMethods(t *testing.T) {
	for joined, c := range map[bool]*gossip.Cluster{true: join(t), false: nil} {
		s, done := c.HoldService("db")
		defer done()
		if joined {
			defer s.AddLookup(&upstream.Lookup{Service: "db"})()
		}
		link, err := c.CoordSwitchover("db")
		if err != nil {
			t.Fatal(err)
		}
		for method, got := range map[string]bool{
			"HoldService": s != nil, "CoordSwitchover": link != nil, "CoordLookups": len(c.CoordLookups()) == 1, "CoordLogger": c.CoordLogger() != nil,
		} {
			if got != joined {
				t.Errorf("%s has a result: %v, want %v", method, got, joined)
			}
		}
		if c.CoordPeersCall("db") {
			t.Error("CoordPeersCall is true without peers")
		}
	}
}
