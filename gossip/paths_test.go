package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestTranslatedAddresses checks that no member is reported as unreachable if its packets come from
// another address than the one at which it is reached, and that it is if they do not arrive at all.
func TestTranslatedAddresses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 3, 1)
		f.until(t, "complete lists", 3*time.Minute, f.complete(3))
		f.net.Translate(f.members[0].Addr(), "192.0.2.1:40000")
		for range 60 {
			time.Sleep(time.Second)
			for _, m := range f.members {
				if h := diagnostics.Of(m).Health(); len(h.Unreachable) > 0 {
					t.Fatalf("unreachable although it answers: %+v", h.Unreachable)
				}
			}
		}
		f.net.Narrow(f.members[0].Addr(), 0)
		f.until(t, "a closed path", time.Minute, func() bool {
			faults := diagnostics.Of(f.members[1]).Health().Unreachable
			return len(faults) == 1 && faults[0].Member == f.members[0].name && faults[0].Protocol == "udp"
		})
	})
}
