package gossip

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestMTUBlackHole drops one member's large datagrams, as some tunnels do. The member must report
// the fault and its end.
func TestMTUBlackHole(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 5, 1)
		f.until(t, "complete lists", 3*time.Minute, f.complete(5))
		f.net.Narrow(f.members[0].Addr(), 1000)
		said := func() bool {
			h := diagnostics.Of(f.members[0]).Health()
			return len(h.Unreachable) == 1 && h.Unreachable[0].Bytes > 1000 && strings.Contains(h.Reason, "let packets of 1,280 bytes through")
		}
		f.until(t, "the narrow path in Health", 2*time.Minute, said)
		f.net.Narrow(f.members[0].Addr(), 1<<16)
		f.until(t, "its end", time.Minute, func() bool { return len(diagnostics.Of(f.members[0]).Health().Unreachable) == 0 })
	})
}
