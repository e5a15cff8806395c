// Package live starts real members for tests of packages that use package gossip.
package live

import (
	"cmp"
	"log/slog"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

const maxSeeds = 8

// Join starts n members on loopback, each with the first ones as seeds. It closes them at the end
// of the test.
func Join(t testing.TB, n int, c gossip.Config) (members []*gossip.Cluster) {
	t.Helper()
	c.Bind = "127.0.0.1:0"
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	for range n {
		m, err := gossip.Join(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := m.Close(); err != nil {
				t.Error(err)
			}
		})
		members = append(members, m)
		if len(c.Seeds) < maxSeeds {
			c.Seeds = append(c.Seeds, m.Addr())
		}
	}
	return members
}

// Form is like Join, but also waits until the members all know each other.
func Form(t testing.TB, n int, c gossip.Config) []*gossip.Cluster {
	t.Helper()
	members := Join(t, n, c)
	for _, m := range members {
		clustertest.Poll(t, "complete lists", func() bool { return len(m.Members()) == n })
	}
	return members
}

// InFleet runs a test in virtual time, with n members that know each other. The test is skipped
// under the race detector.
func InFleet(t *testing.T, n int, c gossip.Config, test func(testing.TB, []*gossip.Cluster)) {
	t.Helper()
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) { test(t, Form(t, n, c)) })
}
