package gossip

import (
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestLastMetadataWins changes a member's metadata faster than memberlist accepts it, until the
// member leaves. The peers must end up with the last value, without a data race.
func TestLastMetadataWins(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testLastMetadataWins)
}

func testLastMetadataWins(t testing.TB) {
	a := join(t, Config{})
	b := join(t, Config{Seeds: []string{a.Addr()}})
	a.waitMembers(t, 2)
	change := func(zones int) {
		for i := range zones {
			b.delegate.updateMeta(func(m *roster.Meta) { m.Zone = strconv.Itoa(i + 1) })
			b.metadataChanged()
		}
	}
	change(500)
	clustertest.Poll(t, "the last zone", func() bool {
		for _, m := range a.Members() {
			if m.Name == b.name {
				return m.Zone == "500"
			}
		}
		return false
	})
	change(100)
	if err := b.Leave(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestCloseAfterMetadataChange checks that Close does not wait for metadata that can no longer be
// sent.
func TestCloseAfterMetadataChange(t *testing.T) {
	nettest.SkipUnderRace(t)
	virtualtime.Test(t, func(t *testing.T) {
		f := &fleet{net: nettest.NewVirtual(1)}
		defer f.close(t)
		for _, addr := range []string{"10.0.0.1:7960", "10.0.0.2:7960"} {
			m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
				Cluster: "test", Bind: addr, Keys: onlyOld, Seeds: []string{"10.0.0.1:7960"}, Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			f.members = append(f.members, m)
		}
		m := f.members[1]
		if n := len(m.Members()); n != 2 {
			t.Fatalf("%d members", n)
		}
		if err := m.SetKeys(towardsNew); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		began := time.Now()
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}
