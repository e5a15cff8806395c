package gossip

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestUnrelatedPrograms runs three programs in a cluster, one of which has no service in common
// with the rest. Each side reports the other until that program begins to call one of their
// services.
func TestUnrelatedPrograms(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &fleet{net: nettest.NewVirtual(1)}
		t.Cleanup(func() { f.close(t) })
		calls := map[string][]string{"checkout": {"payments", "payments/reports"}, "nightly": {"payments"}, "search": {"index"}}
		members, logs := map[string]*opened{}, map[string]*lines{}
		for i, program := range []string{"checkout", "nightly", "search"} {
			logs[program] = &lines{}
			m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
				Cluster: "test", Program: program, Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), AllowPlaintext: true, Seeds: []string{"10.0.0.1:7960"},
				JoinTimeout: -1, Logger: slog.New(slog.NewTextHandler(logs[program], nil)),
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, service := range calls[program] {
				upstream.Resolve(m, service)
			}
			f.members, members[program] = append(f.members, m), m
		}
		names := func(want map[string][]string) {
			t.Helper()
			time.Sleep(2 * time.Minute) // a packet may be lost
			for program, m := range members {
				if h := diagnostics.Of(m).Health(); !slices.Equal(h.Strangers, want[program]) {
					t.Errorf("%s names %q, want %q", program, h.Strangers, want[program])
				}
			}
		}
		names(map[string][]string{"checkout": {"search"}, "nightly": {"search"}, "search": {"checkout", "nightly"}})
		if logs["nightly"].count("call no service that this one calls") != 1 || logs["nightly"].count("programs=search") != 1 {
			t.Error("the log does not name search")
		}
		upstream.Resolve(members["search"], "payments")
		names(nil)
	})
}
