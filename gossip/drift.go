package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func policyText(hash uint32) string {
	if hash == 0 {
		return ""
	}
	return fmt.Sprintf("%08x", hash)
}

// checkDrift sets the policy drift in h. It also logs when this member's policy begins to differ
// from that of most replicas of its program.
func (w *watcher) checkDrift(now time.Duration, k *driverState, h *diagnostics.Health) {
	for x := range k.node.Drifts(now) {
		if s := k.used.Get(x.Service); s != nil && x.Program == w.c.cfg.Program {
			if x.IsOdd() && !s.driftLogged {
				w.c.cfg.Logger.Warn("gossip: this member's endpoints or settings for a service differ from those of most replicas of its program; unless a rollout is in progress, run murmurctl check, which names the settings to compare",
					"service", x.Service, "program", x.Program, "own", policyText(x.Own), "most", policyText(x.Policy), "differ", x.Members)
			}
			s.driftLogged = x.IsOdd()
		}
		if x.Policy != 0 {
			h.PolicyDrift = append(h.PolicyDrift, driftOf(&x))
		}
	}
	h.Drifting = len(h.PolicyDrift)
	slices.SortFunc(h.PolicyDrift, func(a, b diagnostics.Drift) int {
		if a.Own != b.Own { // this member's own come first, because the list may be truncated
			if a.Own {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Program, b.Program))
	})
	h.PolicyDrift = h.PolicyDrift[:min(h.Drifting, maxListed)]
}

func driftOf(d *member.Drift) diagnostics.Drift {
	return diagnostics.Drift{
		Service: d.Service, Program: d.Program, Own: d.IsOdd(), Members: d.Members, Odd: d.Odd,
		Policy: policyText(d.Policy), OwnPolicy: policyText(d.Own),
	}
}

// comparePolicies returns the services for which the replicas of a program have different policies.
// policies holds each member's reported policies, by member name.
func comparePolicies(policies map[string][]wire.PolicyOf, members []diagnostics.Member) (all []diagnostics.Drift) {
	type use struct{ service, program string }
	users := map[use]map[string]coord.PolicyHashes{} // by member
	for _, m := range members {
		for _, p := range policies[m.Name] {
			if p.All == 0 {
				continue
			}
			u := use{p.Service, m.Program}
			if users[u] == nil {
				users[u] = map[string]coord.PolicyHashes{}
			}
			users[u][m.Name] = p.PolicyHashes
		}
	}
	for u, replicas := range users {
		if d := driftAmong(replicas); d.Members > 0 {
			d.Service, d.Program = u.service, u.program
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b diagnostics.Drift) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Program, b.Program))
	})
	return all
}

// driftAmong compares the replicas' policies for one service with the most common one. As in the
// aggregators, the smaller hash wins a tie.
func driftAmong(users map[string]coord.PolicyHashes) (d diagnostics.Drift) {
	count := map[coord.PolicyHashes]int{}
	for _, p := range users {
		count[p]++
	}
	most := slices.MinFunc(slices.Collect(maps.Keys(count)), func(a, b coord.PolicyHashes) int {
		return cmp.Or(cmp.Compare(count[b], count[a]), cmp.Compare(a.All, b.All))
	})
	var retries, budget, breaker bool
	for _, member := range slices.Sorted(maps.Keys(users)) {
		p := users[member]
		if p.All == most.All {
			continue
		}
		retries = retries || p.Group != most.Group
		budget = budget || p.Budget != most.Budget
		breaker = breaker || p.Breakers != most.Breakers
		d.Members++
		d.Odd = append(d.Odd, member)
	}
	d.Policy = policyText(most.All)
	for _, s := range []struct {
		differ bool
		fields []string
	}{{retries, []string{"Endpoints", "Retry", "DrainOver"}}, {budget, []string{"Budget"}}, {breaker, []string{"Breaker"}}} {
		if s.differ {
			d.Settings = append(d.Settings, s.fields...)
		}
	}
	return d
}
