package gossip

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestDatagramsFit checks that no datagram is larger than every path can carry whole, encryption
// and the cluster's name included, although each member reports on many failing endpoints.
func TestDatagramsFit(t *testing.T) {
	testenv.ThoroughOnly(t)
	testenv.ParallelCPUBound(t)
	for _, name := range []string{"shop", strings.Repeat("x", maxClusterName)} {
		virtualtime.Test(t, func(t *testing.T) {
			net := nettest.NewVirtual(4)
			var eps []*upstream.Endpoint
			for i := range 4 {
				m, err := joinOpen(network.With(t.Context(), net.Open), Config{
					Cluster: name, Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), Keys: [][]byte{bytes.Repeat([]byte("k"), 32)},
					Seeds: []string{"10.0.0.1:7960"}, Logger: slog.New(slog.DiscardHandler),
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					if err := m.Close(); err != nil {
						t.Error(err)
					}
				})
				for i := range model.MaxEndpoints {
					eps = append(eps, upstream.Resolve(m, "a service with a long name").Endpoint(fmt.Sprint("https://endpoint-", i, ".example.com:8443")))
				}
			}
			for start := time.Now(); time.Since(start) < 10*time.Second; time.Sleep(tick) {
				for _, ep := range eps {
					call(ep, false)
				}
			}
			if most := net.Largest(); most > maxDatagram || most < maxDatagram*3/4 {
				t.Errorf("the largest datagram has %d bytes, want at most %d", most, maxDatagram)
			}
		})
	}
}
