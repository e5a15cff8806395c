package gossip

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/node"
)

func policyText(hash uint32) string {
	if hash == 0 {
		return ""
	}
	return fmt.Sprintf("%08x", hash)
}

// drift fills in what Health says about policies. It also logs when this member's policy begins to
// differ from that of most replicas of its program.
func (w *watcher) drift(now time.Duration, k *known, h *Health) {
	for x := range k.node.Drifts(now) {
		if s := k.used.Get(x.Service); s != nil && x.Program == w.c.cfg.Program {
			if x.IsOdd() && !s.odd {
				w.c.cfg.Logger.Warn("gossip: this member's endpoints or settings for a service differ from those of most replicas of its program; unless a rollout is under way, run murmurctl check, which names the settings to compare",
					"service", x.Service, "program", x.Program, "own", policyText(x.Own), "most", policyText(x.Policy), "differ", x.Members)
			}
			s.odd = x.IsOdd()
		}
		if x.Policy != 0 {
			h.PolicyDrift = append(h.PolicyDrift, driftOf(&x))
		}
	}
	h.Drifting = len(h.PolicyDrift)
	slices.SortFunc(h.PolicyDrift, func(a, b Drift) int {
		if a.Own != b.Own { // those of this member come first, because the list may be cut off
			if a.Own {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Program, b.Program))
	})
	h.PolicyDrift = h.PolicyDrift[:min(h.Drifting, mostShown)]
}

func driftOf(d *node.Drift) Drift {
	return Drift{
		Service: d.Service, Program: d.Program, Own: d.IsOdd(), Members: d.Members, Odd: d.Odd,
		Policy: policyText(d.Policy), OwnPolicy: policyText(d.Own),
	}
}
