package gossip

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/coord"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/node"
)

func (c *cluster) Verdicts() (all []Verdict) {
	h := &c.history
	h.mu.Lock()
	pasts := h.pasts
	h.mu.Unlock()
	for _, p := range pasts {
		p.mu.Lock()
		verdicts, since := p.verdicts, time.Since(p.asOf)
		p.mu.Unlock()
		for _, v := range verdicts {
			v.Age += since
			all = append(all, v)
		}
	}
	return all
}

func opinion(phi coord.Phi, m joint.Mode) Opinion {
	return Opinion{Phi: phi.Float(), Retries: m.String()}
}

func differ(o, p Opinion) bool {
	return o.Retries != p.Retries || (o.Phi < 1) != (p.Phi < 1) || o.Phi > p.Phi*apart || p.Phi > o.Phi*apart
}

const (
	apart     = 2.0 // factor between two phi that makes them differ; phi can double at once, so less may only mean that one steward spoke later
	mostShown = 64  // the most disagreements that Health lists, and the most drifts
)

// standing collects what Health says about verdicts.
type standing struct {
	ages  []time.Duration
	apart []Disagreement
}

// add takes a verdict about an endpoint, and the advice in force there.
func (t *standing) add(service, endpoint string, a *coord.Advice, v *node.Verdict) {
	t.ages = append(t.ages, v.Age)
	if !v.Fresh || v.Elsewhere || !a.Coordinated() {
		return // there is no decision of the cluster that it could disagree with
	}
	says, is := opinion(v.Row.Phi, v.Row.Mode), opinion(a.Phi, a.Mode)
	if differ(says, is) {
		t.apart = append(t.apart, Disagreement{Service: service, Endpoint: endpoint, Steward: v.Origin.Member, Says: says, InForce: is})
	}
}

// percentile returns the nearest-rank percentile of the ages, which must be sorted.
func (t *standing) percentile(p float64) time.Duration {
	if len(t.ages) == 0 {
		return 0
	}
	return t.ages[max(int(math.Ceil(p*float64(len(t.ages)))), 1)-1]
}

func (t *standing) tell(h *Health) {
	slices.Sort(t.ages)
	h.VerdictAgeP50, h.VerdictAgeP99 = t.percentile(.5), t.percentile(.99)
	slices.SortFunc(t.apart, func(a, b Disagreement) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Steward, b.Steward))
	})
	h.Disagree = len(t.apart)
	h.Disagreements = t.apart[:min(len(t.apart), mostShown)]
}
