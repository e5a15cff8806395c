package gossip

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestPausedMemberRejoins pauses a member until the others have declared it dead, which it cannot
// detect itself. They must notify it within seconds of its return, without relying on the periodic
// push/pull, which is rare in a large cluster and off here.
func TestPausedMemberRejoins(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const n = 6
		f := &fleet{net: nettest.NewVirtual(5)}
		defer f.close(t)
		for i := range n {
			m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
				Cluster: "test", Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), AllowPlaintext: true, Seeds: []string{"10.0.0.1:7960"},
				Logger: slog.New(slog.DiscardHandler), pushPullInterval: -1,
			})
			if err != nil {
				t.Fatal(err)
			}
			f.members = append(f.members, m)
		}
		// Gossip about a join can miss a member, and only a push/pull repairs that.
		for _, m := range f.members[1:] {
			if _, err := m.ml.Load().Join([]string{f.members[0].Addr()}); err != nil {
				t.Fatal(err)
			}
		}
		f.until(t, "complete lists", time.Minute, f.complete(n))
		sleeper := f.members[n-1]
		f.net.Sleep(sleeper.Addr())
		f.until(t, "death", time.Minute, func() bool {
			for _, m := range f.members[:n-1] {
				if len(m.Members()) == n {
					return false
				}
			}
			return true
		})
		time.Sleep(2 * time.Minute) // by then no member gossips to dead members
		f.net.Wake(sleeper.Addr())
		f.until(t, "return", 10*time.Second, f.complete(n))
	})
}
