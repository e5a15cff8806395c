package gossip

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// fleet is a cluster in a synctest bubble.
type fleet struct {
	net     *nettest.Virtual
	members []*opened
	eps     []*upstream.Endpoint
}

// lowTrafficSteps is the number of virtual-time steps between the calls of a low-traffic member,
// which follows the cluster's verdicts: two calls a second. Busier members use their own
// concurrency limit.
const lowTrafficSteps = 10

// launch starts n members, one after the other. The first two are the seeds of the others.
func launch(t *testing.T, n int, seed uint64) *fleet {
	t.Helper()
	f := &fleet{net: nettest.NewVirtual(seed)}
	t.Cleanup(func() { f.close(t) })
	for i := range n {
		addr := fmt.Sprintf("10.0.0.%d:7960", i+1)
		m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
			Cluster: "test", Bind: addr, AllowPlaintext: true, Seeds: []string{"10.0.0.1:7960", "10.0.0.2:7960"},
			JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		f.members = append(f.members, m)
		f.eps = append(f.eps, upstream.Resolve(m, "payments").Endpoint("eu"))
		time.Sleep(37*time.Millisecond + time.Duration(i)*1013*time.Nanosecond)
	}
	return f
}

func (f *fleet) close(t *testing.T) {
	for _, m := range f.members {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
	time.Sleep(time.Minute) // memberlist's goroutines end when they time out
}

// nonAggregator returns the index of a member that is not an aggregator of the service.
func (f *fleet) nonAggregator(service string) int {
	names := make([]string, len(f.members))
	for i, m := range f.members {
		names[i] = m.name
	}
	stewards := quorum.Top(quorum.List(names), service)
	return slices.IndexFunc(names, func(name string) bool { return !slices.Contains(stewards, name) })
}

// until lets virtual time pass until a condition is true.
func (f *fleet) until(t *testing.T, what string, limit time.Duration, ok func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !ok() {
		if time.Since(began) > limit {
			for _, m := range f.members {
				h := diagnostics.Of(m).Health()
				if h.Mode == ModeCoordinated && h.Members == len(f.members) {
					continue
				}
				t.Logf("%s: %d members, coverage %.2f, %v: %s", m.Addr(), h.Members, h.Coverage, h.Mode, h.Reason)
			}
			t.Fatalf("no %s after %v", what, limit)
		}
		time.Sleep(tick / 5)
	}
	took := time.Since(began)
	t.Logf("%s after %v", what, took)
	return took
}

func (f *fleet) complete(n int) func() bool {
	return func() bool {
		for _, m := range f.members {
			if len(m.Members()) != n || m.Health().Mode != ModeCoordinated {
				return false
			}
		}
		return true
	}
}
