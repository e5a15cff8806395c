// Package live starts real members for tests of packages that use package gossip.
package live

import (
	"cmp"
	"log/slog"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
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
