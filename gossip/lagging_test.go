package gossip

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestNewcomerSparesLaggard starts a member with only the new key while another still lacks it.
// Members with both keys stay connected to the lagging one, and admit the newcomer once all have
// the new key.
func TestNewcomerSparesLaggard(t *testing.T) {
	testenv.ParallelCPUBound(t)
	for _, size := range []int{2, 3, 6} {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				f := &fleet{net: nettest.NewVirtual(1)}
				t.Cleanup(func() { f.close(t) })
				start := func(keys [][]byte) *opened {
					m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
						Cluster: "test", Bind: fmt.Sprintf("10.0.0.%d:7960", len(f.members)+1), Keys: keys,
						Seeds: []string{"10.0.0.1:7960", "10.0.0.2:7960"}, Logger: slog.New(slog.DiscardHandler),
					})
					if err != nil {
						t.Fatal(err)
					}
					f.members = append(f.members, m)
					return m
				}
				laggard := start(onlyOld)
				for range size - 1 {
					start(onlyOld)
				}
				time.Sleep(10 * time.Second)
				for _, m := range f.members[1:] {
					if err := m.SetKeys(onlyNew); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(10 * time.Second)
				newcomer := start(onlyNew)
				for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
					if h := diagnostics.Of(laggard).Health(); h.Members < size || h.Mode != ModeCoordinated {
						t.Fatalf("the laggard is %v with %d members: %s", h.Mode, h.Members, h.Reason)
					}
				}
				if reason := newcomer.Health().Reason; !strings.Contains(reason, "compare Keys") {
					t.Errorf("the newcomer says %q", reason)
				}
				if err := laggard.SetKeys(onlyNew); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				for i, m := range f.members {
					if h := diagnostics.Of(m).Health(); h.Members != size+1 || h.Key != hexOf(newKey) {
						t.Errorf("member %d sees %d members and uses the key %s", i, h.Members, h.Key)
					}
				}
			})
		})
	}
}
